# shellcheck shell=sh disable=SC2154
# Usage: recover.sh preview|run|finish [ARGUMENT...] [<SECRETS]
# The input has three lines of Base64, so that no secret appears in a command line, and then the line "end".

action=$1
shift
if [ "$action" = finish ]; then
	rm -f "$recovered"
	exit
fi

secrets=$(mktemp -d /run/berth-recover.XXXXXX)
trap 'rm -rf "$secrets"' EXIT
trap 'exit 1' HUP PIPE TERM
for name in passphrase keys ca; do
	read -r encoded
	printf %s "$encoded" | base64 -d >"$secrets/$name"
done
read -r _ || fail "the secrets have not arrived completely"
set -- "$@" --no-node --lost-nodes=all "--passphrase-file=$secrets/passphrase" "--s3-keys-file=$secrets/keys"
[ ! -s "$secrets/ca" ] || set -- "$@" "--s3-ca=$secrets/ca"

find_program
if [ "$action" = preview ]; then
	"$berth" cluster recover --dry-run "$@"
else
	"$berth" cluster recover --auto-approve "$@" >/dev/null # it prints tokens
	mkdir -p "$state"
	: >"$recovered"
fi
