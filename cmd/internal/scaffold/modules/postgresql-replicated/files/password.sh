# Patroni runs this script with the arguments ACTION ROLE CLUSTER. Each new primary sets the password, so it also
# matches after a rollback or a restore.
set -eu
[ "$2" = primary ] || exit 0

# These settings keep the password out of the log.
export PGOPTIONS='-c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic'

set_password() {
	psql -Xq -v ON_ERROR_STOP=1 <<-'SQL'
		\set password `printf %s "$PGPASSWORD"`
		SET synchronous_commit = local;
		ALTER ROLE app PASSWORD :'password';
	SQL
}

# The promotion may still be in progress. Patroni ends the script if the role changes again.
until set_password; do sleep 1; done
