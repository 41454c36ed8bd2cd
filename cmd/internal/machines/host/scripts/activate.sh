# shellcheck shell=sh disable=SC2154
# Usage: activate.sh VERSION
# Makes an uploaded version, or the previous one, the installed one. The services keep running their program: with
# SYSTEMD_OFFLINE, systemctl ignores the restarts in the scripts of a package, including those of earlier releases.

# keep_installed keeps the installed program for a way back, unless it is damaged or already kept.
keep_installed() {
	case $(build_field "$berth" berth) in
	'' | "$1" | "$(build_field "$previous" berth)") ;;
	*) link_program "$berth" "$previous" ;;
	esac
}

find_program
for packager in deb rpm ''; do
	find_upload "$1" "$packager"
	[ -e "$upload" ] || continue
	keep_installed "$1"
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
if [ "$(build_field "$previous" berth)" = "$1" ] && [ "$(build_field "$berth" berth)" != "$1" ]; then
	link_program "$previous" "$berth"
fi

require_version "$berth" "$1"
if can_configure; then
	"$berth" cluster configure
fi
systemctl daemon-reload
