#!/bin/sh
# Usage: run.sh DIR FILES CONSOLE
#
# Boots the system that disk.sh has built in DIR, with a copy of the directory FILES at /mnt, and runs the shell script
# /mnt/script. It prints the script's output, writes the console to the file CONSOLE, and fails if the script fails.
# The machine is emulated, has no network device, and forgets all its changes.
set -eu
dir=$1 files=$2 console=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$files/run" <<'END'
#!/bin/sh
stty -F /dev/ttyS1 -opost
HOME=/root sh -eu /mnt/script && echo "The script has succeeded."
END
chmod +x "$files/run"
mkfs.ext4 -q -d "$files" "$work/disk" 2G >/dev/null
# With -icount, the machine's clock counts its instructions, so that a slow or busy host causes no timeouts in it.
timeout --foreground 120m qemu-system-x86_64 -accel tcg -icount shift=0 -machine q35 -cpu Westmere -m 1536 -nodefaults -display none -no-reboot \
	-kernel "$dir/kernel" -initrd "$dir/initrd" -device virtio-rng-pci \
	-append 'root=/dev/vda rw console=ttyS0 quiet cgroup_no_v1=all mitigations=off norandmaps init_on_alloc=0 nowatchdog no_timer_check systemd.wants=test.service systemd.mask=serial-getty@ttyS0.service systemd.default_timeout_start_sec=600' \
	-drive "file=$dir/disk,if=virtio,format=raw,snapshot=on" -drive "file=$work/disk,if=virtio,format=raw" \
	-serial "file:$console" -serial stdio </dev/null | tee "$work/output"
grep -q '^The script has succeeded' "$work/output" || {
	echo "The tests did not pass. The console of the machine is in $console." >&2
	exit 1
}
