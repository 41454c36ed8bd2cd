# shellcheck shell=sh disable=SC2034
# This file precedes each of the other scripts, which run as root.
set -eu

settings=/etc/berth
state=/var/lib/berth-machine # berth cluster leave does not delete it
mark=$state/mark.json
recovered=$state/recovered # it exists until a recovery has finished
guard=$settings/ports.json

# The login's environment must not redirect commands to another cluster.
unset BERTH_ADDR BERTH_TOKEN BERTH_CLUSTER BERTH_CONFIG BERTH_VIA BERTH_JOIN_TOKEN

fail() {
	printf '%s\n' "$*" >&2
	exit 1
}

have() {
	command -v "$1" >/dev/null
}

# section NAME begins a part of the output. The client accepts the output only if the last part is named "end".
section() {
	printf '\000%s\n' "$1"
}

# receive_file PATH SIZE replaces a file with the input, provided that all of it arrives.
receive_file() {
	mkdir -p "${1%/*}"
	partial=$1.partial
	trap 'rm -f "$partial"' EXIT
	cat >"$partial"
	[ "$(wc -c <"$partial")" -eq "$2" ] || fail "${1##*/} has not arrived completely"
	sync "$partial"
	mv "$partial" "$1"
	sync "${1%/*}" "${1%/*/*}"
}

# unit_command ROLE prints the command line of a service, or nothing if there is no such service.
unit_command() {
	property=$(systemctl show --property=ExecStart "berth-$1") || return
	printf '%s\n' "$property" | sed -n 's/.* argv\[\]=\(.*\) ; ignore_errors=.*/\1/p'
}

# file_flags ROLE prints the value of FLAGS in the environment file of a service.
file_flags() {
	[ -e "$settings/$1.env" ] || return 0
	awk '
		/^[ \t]*[#;]/ { next }
		sub(/\\$/, "") { line = line $0; next }
		{ line = line $0 }
		sub(/^[ \t]*FLAGS[ \t]*=[ \t]*/, "", line) { flags = line }
		{ line = "" }
		END { print flags }' "$settings/$1.env"
}

# find_program sets berth to the path of the program that the services run, or will run, and previous to that of the
# program before the last upgrade.
find_program() {
	berth=
	master_command=$(unit_command master)
	node_command=$(unit_command node)
	for service in master node; do
		find_line $service
		[ -n "$line" ] || continue
		path=${line%% *}
		# An upgrade replaces this file, so it must not be a wrapper such as sh or nice.
		case "${path##*/} ${line#* }" in
		berth*" $service run"*) ;;
		*) fail "berth-$service.service starts $path. Change its ExecStart to run berth directly." ;;
		esac
		path=$(readlink -m "$(command -v "$path" || echo "$path")")
		[ "${berth:-$path}" = "$path" ] || fail "the master runs $berth, but the node runs $path. Give both units the same program."
		berth=$path
	done
	[ -n "$berth" ] || berth=$(readlink -m "$(command -v berth || echo /usr/local/bin/berth)")
	previous=${berth%/*}/.berth-previous
}

# find_line ROLE sets line to the command line that find_program has read for a service.
find_line() {
	case $1 in
	master) line=$master_command ;;
	node) line=$node_command ;;
	esac
}

# find_data ROLE sets arguments to those of a service, and data to its data directory.
find_data() {
	find_line "$1"
	flags=$(file_flags "$1")
	arguments="$line $flags"
	data=$(printf '%s\n' "$arguments" | tr -d "\"'" | sed -n 's/.*[[:space:]]--data[=[:space:]]\{1,\}\([^[:space:]]*\).*/\1/p')
	data=${data:-/var/lib/berth/$1}
}

# note_flags ARGUMENT... records which services get extra flags from a machine block. Unlike flags that a person has
# set, these are removed when the block no longer has its attribute.
note_flags() {
	for argument; do
		case $argument in
		--master-flag=*) service=master ;;
		--node-flag=*) service=node ;;
		*) continue ;;
		esac
		mkdir -p "$state"
		: >"$state/$service.declared-flags"
	done
}

# find_upload VERSION PACKAGER sets upload to the path at which a program waits for its activation.
find_upload() {
	if [ -n "$2" ]; then
		upload=$state/upload-$1.$2
	else
		upload=${berth%/*}/.berth-upload-$1
	fi
}

# build_field PROGRAM NAME prints a field of berth version --json, or nothing if the program does not run.
build_field() {
	{ "$1" version --json; } 2>/dev/null | sed -n "s/.*\"$2\": *\"\([^\"]*\)\".*/\1/p"
}

# link_program FROM TO gives a program another name, which it replaces atomically.
link_program() {
	rm -f "$2.new"
	ln "$1" "$2.new"
	mv -f "$2.new" "$2"
	sync "${2%/*}"
}

# require_version PROGRAM VERSION fails unless a program runs on this machine and has the version.
require_version() {
	found=$("$1" version --json) || fail "$1 does not run on this machine"
	found=$(printf '%s\n' "$found" | sed -n 's/.*"berth": *"\([^"]*\)".*/\1/p')
	[ "$found" = "$2" ] || fail "the program reports the version $found instead of $2"
}

# Releases before format 5 lack the commands and flags for automation.
can_configure() {
	"$berth" cluster --help | grep -Eq '^ *(cluster )?configure( |$)'
}

require_configure() {
	can_configure || fail "$berth is too old for this step. Raise version in the machines block, and apply that first."
}
