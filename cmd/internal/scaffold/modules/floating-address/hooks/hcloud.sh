#!/bin/sh
# Assigns a floating IP of Hetzner Cloud. Each server must have the name of its node.
# It needs the package hcloud-cli, an API token as hook_secret, and the name of the address as FLOATING_IP in hook_env.
set -eu
export HCLOUD_TOKEN="$HOOK_SECRET"

case $1 in
read)
	server=$(hcloud floating-ip describe --output 'format={{with .Server}}{{.ID}}{{end}}' -- "$FLOATING_IP")
	if [ -n "$server" ]; then
		hcloud server describe --output 'format={{.PublicNet.IPv4.IP}}{{range .PrivateNet}} {{.IP}}{{end}}' -- "$server"
	fi
	;;
write)
	hcloud floating-ip assign -- "$FLOATING_IP" "$NODE"
	;;
esac
