# shellcheck shell=sh disable=SC2154
# Usage: mark.sh read | write SIZE <MARK | delete

case $1 in
read)
	section mark
	[ ! -e "$mark" ] || cat "$mark"
	section end
	;;
write)
	receive_file "$mark" "$2"
	;;
delete)
	if [ -e "$mark" ]; then
		rm "$mark"
		sync "$state"
	fi
	;;
esac
