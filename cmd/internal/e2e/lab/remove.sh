#!/bin/bash
# Usage: remove.sh
#
# Removes the lab that contains this file as soon as standard input is closed. The test holds the other end of that
# pipe, so this also happens if it times out or is killed.
shopt -s nullglob
trap '' PIPE
lab=$(dirname "$0") status=0
cat >/dev/null
for machine in "$lab"/machines/*; do
	bash "$lab/machine.sh" stop "${machine##*/}" || status=1
	bash "$lab/machine.sh" remove_file_system "${machine##*/}" || status=1
done
bash "$lab/topologies.sh" "${lab##*/}" down || status=1
rm -rf --one-file-system "$lab" || status=1
exit $status
