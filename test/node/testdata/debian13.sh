#!/usr/bin/env bash
# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# The script of TestDebian13. It runs in the virtual machine, and ends at the first command that fails.
set -euxo pipefail
trap '[ $? = 0 ] || journalctl --no-pager --lines 60 --unit etcd --unit keelson' EXIT
export DEBIAN_FRONTEND=noninteractive

MiB=$((1 << 20))

# is WANT COMMAND... checks the output of a command.
is() { [ "$("${@:2}")" = "$1" ]; }

# fails COMMAND... stands in for "!", after which bash would go on.
fails() { ! "$@"; }

# await COMMAND... repeats a command until it succeeds, for at most five minutes.
await() {
  local end=$((SECONDS + 300))
  until "$@"; do
    ((SECONDS < end))
    sleep 1
  done
}

# An emulator is slow.
etcdctl() { command etcdctl --dial-timeout=1m --command-timeout=1m "$@"; }

value_of() { etcdctl get "$1" --print-value-only; }

memory_limit() { curl -fsS http://127.0.0.1:2379/metrics | awk '$1 == "keelson_memory_limit_bytes" { printf "%.0f", $2 }'; }

echo "== The system is the one that docs/install.md names."
grep '^VERSION_ID="13"' /etc/os-release
is cgroup2fs stat --file-system --format %T /sys/fs/cgroup
systemctl --version | sed -n 1p

echo "== keelson takes over Debian's etcd, and the record keeps keelson.service from starting."
apt install ~/etcd-server_*.deb
await etcdctl put before takeover
. ./install-keelson
. ./take-over
is etcd ps -C keelson -o user=
is etcd.service cat /etc/keelson-takeover
is takeover value_of before
etcdctl put after takeover
systemctl stop etcd
fails systemctl start keelson
test ! -e /var/lib/keelson/data
systemctl start etcd

echo "== etcd's package can't be removed while keelson runs in its unit."
member=$(pgrep -x keelson)
fails apt purge etcd-server &> refusal
grep "Move to keelson's unit" refusal
fails dpkg --remove etcd-server
is "$member" pgrep -x keelson

echo "== The rollback gives the data back to etcd."
. ./roll-back
is etcd ps -C etcd -o user=
is takeover value_of after
test ! -e /etc/keelson-takeover
apt purge etcd-server

echo "== keelson.service runs in its sandbox, and starts again after a crash."
. ./start-keelson
etcdctl put kept yes
systemctl kill --signal=KILL keelson
await is yes value_of kept

echo "== The memory budget is 80 % of the lowest limit of the unit and its slice."
systemctl set-property keelson MemoryMax=1000M
systemctl restart keelson
is $((1000 * MiB)) memory_limit
journalctl --sync
journalctl --unit keelson | grep '"memory budget".*"800 MiB"'

systemctl set-property keelson MemoryHigh=900M
is $((900 * MiB)) memory_limit
systemctl set-property system.slice MemoryMax=850M
is $((850 * MiB)) memory_limit

echo "== doctor finds the member and its limit, and warns when the limit is too low."
keelsonctl doctor --data-dir /var/lib/keelson/data | tee report
grep 'has used at most .* of 850 MiB' report
keelsonctl doctor | tee report
fails grep 'is too low' report

systemctl set-property keelson MemoryMax=200M
keelsonctl doctor | tee report
grep 'the memory limit of 200 MiB is too low' report
