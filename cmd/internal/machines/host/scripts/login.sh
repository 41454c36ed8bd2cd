# shellcheck shell=sh disable=SC2154
# Functions for the scripts that need an administrator's certificate.

# log_in NAME issues a certificate into the directory $login, which is in memory and is deleted with the script's end.
# The CA's key stays on the master. The master does not see this data directory, so it does not register the certificate,
# and no rotation of the CA waits for a key that no longer exists.
log_in() {
	find_program
	find_data master
	login=$(mktemp -d /run/berth-login.XXXXXX)
	trap 'rm -rf "$login"' EXIT
	trap 'exit 1' HUP PIPE TERM
	mkdir "$login/master"
	ln -s "$data/pki" "$data/address" "$data/admin" "$login/master"
	export BERTH_CONFIG="$login/config"
	"$berth" login --local "--data=$login/master" "--name=$1" >/dev/null
}
