# shellcheck shell=sh disable=SC2154
# Usage: uploaded.sh VERSION PACKAGER
# Prints the checksum of a complete earlier upload, if there is one.

find_program
find_upload "$1" "$2"
[ ! -e "$upload" ] || sha256sum <"$upload"
