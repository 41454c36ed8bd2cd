#!/bin/sh
# Usage: ./setup.sh staging|production ADDRESSES
#
# Binds an environment to the current cluster, gives it a new database password, and lets the
# pipeline log in. Run it once for each cluster, as its administrator, and commit the result.
# ADDRESSES are the masters as the runners reach them, separated by commas.
set -eu
cd "$(dirname "$0")"

case $#/${1:-} in
2/staging | 2/production) env=$1 ;;
*) echo "Usage: ./setup.sh staging|production ADDRESSES" >&2 && exit 64 ;;
esac

cluster=$(berth auth whoami --jq .cluster)
pin=$(berth token pin)
berth -C access apply --var "env=$env" --var "cluster=$cluster" --auto-approve
berth secret public-key >"environments/$env.pub"
printf 'BERTH_ADDR=%s\nBERTH_PIN=%s\n' "$2" "$pin" >"environments/$env.env"

# The jobs install the version that runs here: a tag, or the commit in 0.1.0-dev.TIME+COMMIT.
version=$(berth version --json | sed -n 's/.*"berth": *"\([^"]*\)".*/\1/p')
case $version in
*-dev | *dirty) echo "Berth $version cannot be installed. Write a tag or a commit of Berth to .berth-version." >&2 ;;
*+*) echo "${version#*+}" >.berth-version ;;
*) echo "v$version" >.berth-version ;;
esac

# bind FILE NAMESPACE writes the cluster's ID and an encrypted random password to a variable file.
bind() {
	password=$(od -An -N24 -tx1 /dev/urandom | tr -d ' \n' |
		berth secret encrypt --key "environments/$env.pub" --namespace "$2" --secret db --secret web)
	sed -e "/^cluster /s|\".*\"|\"$cluster\"|" -e "/^db_password /s|\".*\"|\"$password\"|" "$1" >"$1.new"
	mv "$1.new" "$1"
}

bind "environments/$env.hclvars" "$env"
if [ "$env" = staging ]; then
	bind environments/preview.hclvars 'pr-*'
fi
