# shellcheck shell=sh disable=SC2154
# Usage: leave.sh ROLE[,ROLE]

find_program
require_configure
"$berth" cluster leave --local --auto-approve "--roles=$1"
