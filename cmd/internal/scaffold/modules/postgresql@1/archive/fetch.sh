# Usage: fetch.sh NAME PATH DEADLINE
# PostgreSQL's restore_command. Until the deadline, it waits for WAL that the source has yet to archive.
while true; do
	pgbackrest archive-get "$1" "$2"
	case $? in
	0) exit 0 ;;
	1) [ "${1%.history}" = "$1" ] && [ "$(date +%s)" -lt "$3" ] || exit 1 ;;
	*) exit 255 ;; # PostgreSQL would take a lower code for the end of the archive
	esac
	sleep 2
done
