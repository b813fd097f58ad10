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

# Two units that run keelson side by side have different ports. The check of keelson.service must not stop one of them.
keep_two_members() {
	systemctl -q is-active keelson.service || return 0
	members=$(systemctl show -p ExecStart --state=running '*.service' | grep -cE 'path=[^ ]*/keelson ') || return 0
	if [ "$members" -gt 1 ]; then
		touch /etc/keelson/two-members
	fi
}

# A new installation is not started: it would bootstrap a cluster before the settings are made. One that runs is restarted.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	keep_two_members
	systemctl try-restart --no-block keelson-standby.service || true # it fails if the unit is masked
	# Without a quorum, the start lasts until the other members are back. It continues when the wait for it has ended.
	timeout 90 systemctl try-restart keelson.service ||
		echo "keelson is not ready yet after the upgrade. See: journalctl -u keelson" >&2
fi
