#!/bin/sh
# Before a removal, and before an upgrade, which leaves the units alone: Debian calls this with "remove" or "upgrade",
# Red Hat with the number of versions that stay.
set -e

# A unit that was taken over would run on without its program, and fail at its next start.
refuse_if_in_use() {
	for unit in etcd.service $(grep -s '\.service$' /etc/keelson-takeover); do
		[ "$(systemctl show --value -p Id "$unit")" != keelson.service ] || continue # an alias
		if systemctl show -p ExecStart "$unit" | grep -qE 'path=(/usr)?/bin/keelson '; then
			echo "keelson: first roll back by 'keelsonctl migrate undo --restart': $unit runs keelson." >&2
			echo "keelson: if this node is no member any more, stop and disable that unit, delete its zz-keelson.conf and /etc/keelson-takeover, and reload systemd." >&2
			exit 1
		fi
	done
}

case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		refuse_if_in_use
		systemctl stop keelson-rehearse.timer keelson-rehearse.service keelson-standby.service keelson.service
	fi
	systemctl disable keelson-rehearse.timer keelson-standby.service keelson.service
	;;
esac
