# Runs the former version on a socket, for as long as upgrade.sh asks for it.
. /module/common.sh
trap exit INT TERM
export PGDATA=/former/pgdata PGHOST=/upgrade

while true; do
	until [ -e /upgrade/wanted ]; do sleep 1; done
	remove_locks
	start_private -c ssl=off -c hba_file=$PGDATA/pg_hba.conf -c ident_file=$PGDATA/pg_ident.conf -c max_worker_processes=0
	while [ -e /upgrade/wanted ]; do sleep 1; done
	stop_server
done
