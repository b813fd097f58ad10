// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// kubelet is the kubelet of this machine, as its process and its configuration describe it.
type kubelet struct {
	kubeletConfig
	nodeName string
	rootDir  string
	unit     string   // empty if systemd does not run it
	runtime  *runtime // after connect
}

// kubeletConfig has the fields of a KubeletConfiguration that say where static Pods are defined and run.
type kubeletConfig struct {
	StaticPodPath string `json:"staticPodPath"`
	Endpoint      string `json:"containerRuntimeEndpoint"`
}

// The kubelet's own defaults.
const (
	defaultEndpoint = "unix:///run/containerd/containerd.sock"
	defaultRootDir  = "/var/lib/kubelet"
)

// kubeletUnit matches the unit in a process's cgroups, if it is the kubelet's own.
var kubeletUnit = regexp.MustCompile(`[\w.@-]*kubelet[\w.@-]*\.service`)

var errNoKubelet = errors.New("the kubelet is not running, and only the kubelet can stop and start a static Pod. " +
	"Start the kubelet, and retry")

// findKubelet reads the kubelet that runs. One in a container, as of kind, has another root directory.
func findKubelet() (*kubelet, error) {
	root, err := os.Stat("/")
	if err != nil {
		return nil, err
	}
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, process := range processes {
		line, _ := os.ReadFile(process + "/cmdline") // the process may have ended
		args := strings.Split(string(line), "\x00")
		if filepath.Base(args[0]) != "kubelet" {
			continue
		}
		if its, err := os.Stat(process + "/root"); err != nil || !os.SameFile(its, root) {
			continue
		}
		k, err := readKubelet(args[1:])
		if err != nil {
			return nil, err
		}
		cgroups, _ := os.ReadFile(process + "/cgroup")
		k.unit = kubeletUnit.FindString(string(cgroups))
		return k, nil
	}
	return nil, errNoKubelet
}

// readKubelet reads the configuration file, then the drop-ins, and then the flags, as the kubelet does.
func readKubelet(args []string) (*kubelet, error) {
	k := new(kubelet)
	var files []string
	if file := flagValue(args, "config"); file != "" {
		files = append(files, file)
	}
	if dir := flagValue(args, "config-dir"); dir != "" {
		dropIns, _ := filepath.Glob(filepath.Join(dir, "*.conf")) // the directory may be missing
		files = append(files, dropIns...)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			err = yaml.Unmarshal(text, &k.kubeletConfig)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the kubelet's configuration file %s: %w", file, err)
		}
	}
	hostname, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	k.nodeName = strings.ToLower(cmp.Or(flagValue(args, "hostname-override"), hostname))
	k.rootDir = cmp.Or(flagValue(args, "root-dir"), defaultRootDir)
	k.Endpoint = cmp.Or(flagValue(args, "container-runtime-endpoint"), k.Endpoint, defaultEndpoint)
	if path := cmp.Or(flagValue(args, "pod-manifest-path"), k.StaticPodPath); path != "" {
		k.StaticPodPath = filepath.Clean(path)
	}
	return k, nil
}

// flagValue returns the last value of a flag, or "".
func flagValue(args []string, name string) (value string) {
	for i, arg := range args {
		if text, found := strings.CutPrefix(arg, "--"+name+"="); found {
			value = text
		}
		if arg == "--"+name && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}

// connect reaches the container runtime. A wrong name of the node would make each Pod look stopped, so it is checked.
func (k *kubelet) connect(ctx context.Context) (err error) {
	if k.runtime, err = dialRuntime(k.Endpoint); err != nil {
		return err
	}
	static, err := k.runtime.staticPodNames(ctx)
	ofThisNode := func(name string) bool { return strings.HasSuffix(name, "-"+k.nodeName) }
	if err == nil && len(static) > 0 && !slices.ContainsFunc(static, ofThisNode) {
		err = fmt.Errorf("cannot identify this node's static Pods, because the name of the Pod %s does not end in the node name %s. "+
			"Stop and start the member manually", static[0], k.nodeName)
	}
	if err != nil {
		return errors.Join(err, k.runtime.Close())
	}
	return nil
}
