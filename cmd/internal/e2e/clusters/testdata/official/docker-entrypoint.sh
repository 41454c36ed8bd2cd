#!/bin/sh
# Stands in for the entrypoints of the official images, which run any command other than their server unchanged.
case $1 in
postgres | mariadbd)
	echo "This stand-in does not initialize a database. Give the container a command." >&2
	exit 1
	;;
redis-server) umask 077 ;;
esac
exec "$@"
