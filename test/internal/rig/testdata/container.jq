# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

# The container of a node, for runc. It has no block device, and can write neither to /proc/sys nor to /sys.

def filesystem($type; $to; $options): {type: $type, source: $type, destination: $to, options: ($options | split(","))};
def directory($from; $to; $access): {type: "bind", source: $from, destination: $to, options: ["bind", $access]};

"\($cluster)/n\($number)" as $node |
[
  "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "NET_BIND_SERVICE", "NET_ADMIN", "NET_RAW",
  "SYS_CHROOT", "SYS_PTRACE", "SYS_ADMIN", "MKNOD", "AUDIT_WRITE", "SETFCAP", "LEASE" | "CAP_" + .
] as $capabilities |
{
  ociVersion: "1.0.2",
  hostname: "n\($number)",
  root: {path: "disk"},
  process: {
    args: ["/rig/rig-boot", $number],
    cwd: "/root",
    env: ["container=rig", "HOME=/root", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/rig"],
    capabilities: {bounding: $capabilities, effective: $capabilities, permitted: $capabilities}
  },
  mounts: [
    filesystem("overlay"; "/usr"; "lowerdir=\($cluster)/base/usr,upperdir=\($node)/changes,workdir=\($node)/work"),
    filesystem("proc"; "/proc"; ""),
    filesystem("sysfs"; "/sys"; "ro"),
    filesystem("cgroup"; "/sys/fs/cgroup"; "rw"),
    filesystem("tmpfs"; "/run"; "mode=755"),
    filesystem("tmpfs"; "/dev"; "mode=755"),
    filesystem("devpts"; "/dev/pts"; "newinstance,ptmxmode=0666"),
    directory("\($cluster)/share"; "/share"; "rw"),
    directory("\($cluster)/dist"; "/dist"; "ro"),
    directory("\($cluster)/manifests"; "/manifests"; "ro"),
    directory("\($here)/node"; "/rig"; "ro")
  ],
  linux: {
    # The path is relative, so the node stays below the caller's cgroups, and within their limits. With cgroup v2, runc
    # puts it beside the caller's cgroup, because one with processes can't pass controllers on.
    cgroupsPath: $id,
    # A node has the weight of six processes. With less, a build beside it makes the control plane lose its leases.
    resources: {cpu: {shares: 6144}, devices: [{allow: false, access: "rwm"}]},
    rootfsPropagation: "rprivate",
    namespaces: [{type: ("mount", "pid", "uts", "ipc", "cgroup")}, {type: "network", path: "/run/netns/\($id)"}],
    readonlyPaths: ["/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs"],
    maskedPaths: ["/proc/kcore", "/proc/kmsg", "/proc/cmdline"]
  }
}
