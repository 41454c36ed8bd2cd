#!/bin/sh
# Usage: ci/login.sh staging|production LOGIN
#
# Exchanges the job's identity token for one of the logins in access/main.hcl. The commands that
# follow use that cluster.
set -eu
. "./environments/$1.env"

# GitLab passes the tokens in variables. On GitHub these are empty, and berth requests one.
case $1 in
staging) token=${STAGING_ID_TOKEN:-} ;;
production) token=${PRODUCTION_ID_TOKEN:-} ;;
esac
BERTH_OIDC_TOKEN=$token exec berth login --oidc --as "$2" --audience "berth-$1" --cluster "$1" --address "$BERTH_ADDR" --pin "$BERTH_PIN"
