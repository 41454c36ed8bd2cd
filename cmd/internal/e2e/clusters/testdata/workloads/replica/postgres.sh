# What each member runs; $NAME is its name, such as db-0. Member 0 creates the database, and member 1
# copies it and follows. The directory gets its name last, so an interrupted copy starts again.
set -e
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
export PGUSER=postgres PGCONNECT_TIMEOUT=10
set=${NAME%-*}
primary=$set-0.$set replica=$set-1.$set db=/data/db

# replayed HOST prints the position of a standby, once it has replayed all of the log that it has.
replayed() {
  psql -XAt -h "$1" -c "SELECT pg_last_wal_replay_lsn() FROM pg_stat_activity
    WHERE wait_event IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval')" | grep .
}

if [ -e /data/PG_VERSION ]; then
  db=/data # imported: the directory of an earlier database
elif [ ! -d $db ]; then
  rm -rf /data/new
  if [ "$NAME" != "$set-0" ]; then
    pg_basebackup -D /data/new -h "$primary" -c fast
    touch /data/new/standby.signal
  elif [ "$BERTH_REJOIN" = true ]; then # the primary has lost its data, and takes over from the replica
    pg_basebackup -D /data/new -h "$replica" -c fast
    touch /data/new/standby.signal
    pg_ctl -D /data/new start -t 3600 -o "-h '' -k /tmp -c primary_conninfo=host=$replica"
    until end=$(replayed "$replica") && [ "$(replayed /tmp)" = "$end" ]; do sleep 1; done
    pg_ctl -D /data/new promote
    pg_ctl -D /data/new stop
  else
    echo "$PGPASSWORD" >/tmp/password
    initdb -D /data/new -U postgres -A scram-sha-256 --pwfile /tmp/password -E UTF8 --locale C
    echo 'host all,replication all all scram-sha-256' >>/data/new/pg_hba.conf
  fi
  mv /data/new $db
fi
exec postgres -D $db -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off -c "primary_conninfo=host=$primary" \
  -c "cluster_name=$NAME" -c wal_keep_size=512MB -c wal_receiver_timeout=10s -c wal_retrieve_retry_interval=1s
