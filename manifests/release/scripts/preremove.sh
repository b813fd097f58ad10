#!/bin/sh
# Before a removal, and before an upgrade, which leaves the units alone: Debian calls this with "remove" or "upgrade",
# Red Hat with the number of versions that stay.
set -e

case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl stop keelson-rehearse.timer keelson-rehearse.service keelson-standby.service keelson.service
	fi
	systemctl disable keelson-rehearse.timer keelson-standby.service keelson.service
	;;
esac
