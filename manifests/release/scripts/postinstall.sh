#!/bin/sh
# After an installation or an upgrade. Debian calls it with "configure", Red Hat with the number of installed versions.
set -e

if [ "$1" = abort-remove ]; then # nothing has changed
	exit 0
fi

systemd-sysusers keelson.conf
systemd-tmpfiles --create keelson.conf
# The directory of the commented settings. tmpfiles would also change the owner of one that exists, such as a mount.
if ! [ -e /var/backups/keelson ] && ! [ -L /var/backups/keelson ]; then
	install -d -m 700 -o keelson -g keelson /var/backups/keelson ||
		echo "keelson: create /var/backups/keelson for the user keelson if the backups are to be there." >&2
fi

# A keelson.service that runs must be able to start again. Beside another unit of keelson it has other ports. Without one,
# the member has moved here, perhaps under a release that does not know the record.
keep_running() {
	members=$(systemctl show -p ExecStart --state=running '*.service' | grep -cE 'path=[^ ]*/keelson ') || true
	if [ "$members" -gt 1 ]; then
		touch /etc/keelson/two-members
	fi
	[ -e /etc/keelson/two-members ] || rm -f /etc/keelson-takeover
}

service_has_data() {
	settings=$(systemctl show --value -p Environment keelson.service | tr ' ' '\n'; cat /etc/default/keelson)
	dir=$(echo "$settings" | sed -n 's/^ETCD_DATA_DIR=//p' | tail -n 1 | tr -d "\"'\r")
	[ -d "${dir:-/var/lib/keelson/data}/member" ]
}

# A takeover by hand, or by a release up to 0.4.0, has left no record. A member that has moved to keelson.service is none.
list_takeovers() {
	for dropin in /etc/systemd/system/etcd.service.d/zz-keelson.conf /etc/systemd/system/*.service.d/zz-keelson.conf; do
		unit=$(systemctl show --value -p Id "$(basename "$(dirname "$dropin")" .d)")
		[ "$unit" != keelson.service ] || continue
		(cat "$dropin"; systemctl cat "$unit") | grep ^ExecStart= | tail -n 1 | grep -qE '^[^ ]*/keelson[^/ ]*( |$)' || continue
		if ! service_has_data || systemctl -q is-active "$unit" || systemctl -q is-enabled "$unit"; then
			echo "$unit"
		fi
	done
	if ! service_has_data && grep -q 'image:.*keelson' /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/manifests.stopped/etcd.yaml; then
		echo "the static Pod etcd"
	fi
}

record_takeovers() {
	takeovers=$(set +e; list_takeovers 2>/dev/null | sort -u) # most of the files are missing
	if [ -n "$takeovers" ] && ! [ -e /etc/keelson-takeover ]; then
		(umask 022 && echo "$takeovers" >/etc/keelson-takeover)
	fi
}

# The member list is in the store that the process has open. The settings don't show members that were added later.
service_is_only_member() {
	pid=$(systemctl show --value -p MainPID keelson.service)
	dir=$(readlink /proc/"$pid"/fd/* | sed -n 's,/member/snap/keelson\.db$,,p' | head -n 1)
	[ -n "$dir" ] || return 1
	members=$(timeout 30 /usr/bin/keelsonctl sql --data-dir "$dir" 'SELECT count(*) FROM members WHERE NOT removed' | tail -n 1)
	[ "$members" = 1 ]
}

# Unattended upgrades run on all nodes at about the same time, so only the operator restarts a member that may have peers.
restart_or_tell() {
	if [ "$1" = keelson.service ] && service_is_only_member; then
		# The start continues when the wait for it has ended.
		timeout 90 systemctl try-restart keelson.service ||
			echo "keelson is not ready yet after the upgrade. See: journalctl -u keelson" >&2
	else
		echo "keelson: $1 still runs the old program. On one node at a time, while all members are healthy, run: systemctl restart $1"
	fi
}

units_that_run_keelson() {
	for unit in $(systemctl list-units --plain --no-legend --type=service --state=running,start | cut -d ' ' -f 1); do
		if systemctl show -p ExecStart -- "$unit" | grep -qE 'path=(/usr)?/bin/keelson '; then
			echo "$unit"
		fi
	done
}

# A new installation is not started: it would bootstrap a cluster before the settings are made.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	if systemctl -q is-active keelson.service; then
		keep_running
	else
		record_takeovers
	fi
	systemctl try-restart --no-block keelson-standby.service || true # it fails if the unit is masked
	for unit in $(units_that_run_keelson); do
		restart_or_tell "$unit"
	done
fi
