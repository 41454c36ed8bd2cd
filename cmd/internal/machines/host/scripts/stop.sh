# shellcheck shell=sh
# Usage: stop.sh ROLE

unit=$(unit_command "$1")
[ -z "$unit" ] || systemctl disable --quiet --now "berth-$1"
