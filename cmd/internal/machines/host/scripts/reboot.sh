# shellcheck shell=sh
# Usage: reboot.sh BOOT_ID
# Does nothing if the machine has rebooted since it had that boot ID, or is already shutting down.

boot=$(cat /proc/sys/kernel/random/boot_id)
if [ "$boot" = "$1" ] && [ "$(systemctl is-system-running)" != stopping ]; then
	# The shutdown must not end this script with an error before systemctl has returned.
	trap '' TERM HUP
	systemctl --no-block reboot || [ "$(systemctl is-system-running)" = stopping ]
fi
