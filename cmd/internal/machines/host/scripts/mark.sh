# shellcheck shell=sh disable=SC2154
# Usage: mark.sh read | write SIZE <MARK | delete

case $1 in
read)
	section mark
	[ ! -e "$mark" ] || cat "$mark"
	section end
	;;
write)
	mkdir -p "$state"
	trap 'rm -f "$mark.partial"' EXIT
	cat >"$mark.partial"
	[ "$(wc -c <"$mark.partial")" -eq "$2" ] || fail "the mark has not arrived completely"
	sync "$mark.partial"
	mv "$mark.partial" "$mark"
	sync "$state" "${state%/*}"
	;;
delete)
	if [ -e "$mark" ]; then
		rm "$mark"
		sync "$state"
	fi
	;;
esac
