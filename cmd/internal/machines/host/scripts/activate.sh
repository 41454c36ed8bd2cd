# shellcheck shell=sh disable=SC2154
# Usage: activate.sh VERSION
# Makes an uploaded version the installed one. The services keep running the previous program: with SYSTEMD_OFFLINE,
# systemctl ignores the restarts in the scripts of a package, including those of earlier releases.

find_program
for packager in deb rpm ''; do
	find_upload "$1" "$packager"
	[ -e "$upload" ] || continue
	case $packager in
	deb)
		finish_dpkg
		(
			export SYSTEMD_OFFLINE=1
			apt_install --reinstall --allow-downgrades --allow-change-held-packages "$upload"
		)
		;;
	rpm)
		SYSTEMD_OFFLINE=1 rpm --upgrade --oldpackage --replacepkgs "$upload" >&2
		;;
	*)
		mv -f "$upload" "$berth"
		sync "${berth%/*}"
		;;
	esac
	rm -f "$upload"
done

require_version "$berth" "$1"
if can_configure; then
	"$berth" cluster configure
fi
systemctl daemon-reload
