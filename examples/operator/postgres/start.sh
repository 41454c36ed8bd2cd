# What each member runs: start.sh INDEX HOST. Member INDEX writes if /files/primary names it, and the
# others follow HOST, the primary. After a recovery that file may be wrong, so a member gives up its
# data only when the operator asks for it, with the file "outdated".
set -e
trap exit INT TERM
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
db=/data/db index=$1 host=$2 primary=$(cat /files/primary)

# copy replaces the data by that of the primary. It changes nothing until the copy is complete.
copy() {
  rm -rf /data/new /data/old &&
    [ "$(psql -XAt -h "$host" -U postgres -c 'SELECT pg_is_in_recovery()')" = f ] &&
    pg_basebackup -D /data/new -h "$host" -U postgres -c fast &&
    sed -i /synchronous_standby_names/d /data/new/postgresql.auto.conf && # of the primary alone
    rm -f /data/new/outdated && touch /data/new/standby.signal &&
    { [ ! -d $db ] || mv $db /data/old; } && mv /data/new $db && rm -rf /data/old
}

if [ -d $db ]; then
  if rm $db/outdated 2>/dev/null; then copy || echo "The copy has failed, so the data stays." >&2; fi
elif [ "$index" != "$primary" ] || [ "$(cat /files/created)" = true ] || [ "$BERTH_REJOIN" = true ]; then
  until copy; do sleep 1; done
else
  rm -rf /data/new
  printf '%s\n' "$PGPASSWORD" >/tmp/password
  initdb -D /data/new -U postgres -A scram-sha-256 --pwfile /tmp/password -E UTF8 --locale C
  mv /data/new $db
fi

if [ ! -e $db/standby.signal ] && [ "$index" != "$primary" ]; then
  echo "former primary" >$db/standby.signal
elif [ ! -e $db/standby.signal ]; then # the password may have changed
  quoted=$(printf %s "$PGPASSWORD" | sed "s/'/''/g")
  printf "ALTER ROLE postgres PASSWORD '%s'\n" "$quoted" | postgres --single -D $db -c synchronous_commit=local postgres >/dev/null
fi

# A former primary neither writes nor follows, until the operator promotes it or has its data replaced.
[ -s $db/standby.signal ] || source="host=$host user=postgres"

exec postgres -D $db -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c hba_file=/files/pg_hba.conf -c jit=off \
  -c "cluster_name=member$index" -c "primary_conninfo=$source" \
  -c wal_keep_size=512MB -c wal_sender_timeout=5s -c wal_receiver_timeout=5s -c wal_retrieve_retry_interval=1s
