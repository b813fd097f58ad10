#!/bin/sh
# dpkg runs this before it changes any package, and stops if it fails. Removing Debian's etcd-server stops etcd.service, and
# purging it deletes /var/lib/etcd. dpkg does not tell a hook which packages it works on, so the argument is dpkg's process id.
dpkg_pid=$1
guide="\"Move to keelson's unit\" in /usr/share/keelson/docs/migrate.md#move-to-keelsons-unit"

has_argument() {
	grep -qzxiE -e "$1" "/proc/$dpkg_pid/cmdline"
}

refuse() {
	printf 'keelson: %s\n' "$@" >&2
	exit 1
}

# The process counts, too, because it runs on after its drop-in has been deleted.
etcd_unit_runs_keelson() {
	[ -d /run/systemd/system ] || return 1
	[ "$(systemctl show --value -p Id etcd.service)" != keelson.service ] || return 1 # an alias
	systemctl show -p ExecStart etcd.service | grep -qE 'path=[^ ]*/keelson[^/ ]* ' ||
		readlink "/proc/$(systemctl show --value -p MainPID etcd.service)/exe" | grep -q '/keelson[^/]*$'
}

check_removal() {
	if etcd_unit_runs_keelson; then
		refuse "etcd.service runs keelson. Removing etcd-server would stop this member, and purging it would delete /var/lib/etcd." \
			"To keep keelson, first follow $guide" \
			"To return to etcd, run: keelsonctl migrate undo --restart"
	fi
}

# The data may also belong to a static Pod, to another unit, or to an etcd.service that is already gone.
check_purge() {
	for store in /var/lib/etcd/member/snap/keelson.db /var/lib/etcd/*/member/snap/keelson.db; do
		if [ -e "$store" ]; then
			refuse "purging etcd-server would delete /var/lib/etcd, which contains keelson's store $store." \
				"To move the data, follow $guide" \
				"To remove the package and keep the data, run: apt remove etcd-server"
		fi
	done
	setting=$(grep -sE '^[^#]*/var/lib/etcd([^-._[:alnum:]]|$)' /etc/default/keelson | head -n 1 | cut -d = -f 1)
	if [ -n "$setting" ] && [ -e /var/lib/etcd ]; then
		refuse "purging etcd-server would delete /var/lib/etcd, which $setting in /etc/default/keelson refers to." \
			"Move those files and change the setting, as in $guide" \
			"To remove the package and keep the files, run: apt remove etcd-server"
	fi
}

[ "$DPKG_HOOK_ACTION" = remove ] || [ "$DPKG_HOOK_ACTION" = purge ] || exit 0
[ -z "$DPKG_ROOT" ] || exit 0 # dpkg works on another system's files

state=$(dpkg-query --show --showformat='${db:Status-Want} ${db:Status-Status}' etcd-server 2>/dev/null) || exit 0
selection=${state% *}
[ "${state#* }" != not-installed ] || exit 0

# With --pending, dpkg does what the package is selected for. For a purge, apt selects that, and first removes the package by name.
if has_argument 'etcd-server(:.*)?'; then
	[ "$selection" = purge ] || selection=$DPKG_HOOK_ACTION
elif ! has_argument '--pending|-[a-z]*a[a-z]*'; then
	exit 0
fi

case "$selection" in
remove | deinstall)
	check_removal
	;;
purge)
	check_removal
	check_purge
	;;
esac
