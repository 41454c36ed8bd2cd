# Loads a dump into a new server. The dump creates all roles and databases, so those of that server must go. Only the
# superuser cannot be dropped.
set -eu
export PGUSER=postgres PGDATABASE=postgres LC_ALL=C
until pg_isready -q; do sleep 1; done
dropdb app
dropuser app
sed '1,/^CREATE ROLE postgres;$/{/^CREATE ROLE postgres;$/d;}' | psql -Xq -v ON_ERROR_STOP=1 >/dev/null
vacuumdb --all --analyze-only
