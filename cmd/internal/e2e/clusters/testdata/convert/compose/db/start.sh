#!/bin/sh
set -e
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ ! -s /data/db/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb -D /data/db -U notes --pwfile /tmp/password -A scram-sha-256 -E UTF8 --locale=C --no-sync
  echo 'host all all all scram-sha-256' >>/data/db/pg_hba.conf
fi
exec postgres -D /data/db -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off
