# The readiness probe. After a loss, Berth takes a ready member to be current, so the replica is not
# ready while the primary answers and does not stream to it. Without a primary, it stays ready.
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
set=${NAME%-*}
pg_isready -h 127.0.0.1 || exit
[ "$NAME" = "$set-0" ] || [ "$(timeout 3 psql -XAt -h "$set-0.$set" -U postgres -c "SELECT pg_is_in_recovery() OR EXISTS
  (SELECT FROM pg_stat_replication WHERE application_name = '$NAME' AND state = 'streaming')")" != f ]
