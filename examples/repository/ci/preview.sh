#!/bin/sh
# Usage: ci/preview.sh apply|destroy
#
# Creates, updates or destroys the preview of the pull request $NUMBER: all stacks, in a
# namespace of their own in the staging cluster.
set -eu
. ci/lib.sh

env=pr-$NUMBER
login staging preview
case $1 in
apply)
	berth apply --all stacks --var-file environments/preview.hclvars --var "env=$env" --auto-approve
	berth output --stack "shop-$env"
	;;
destroy)
	berth destroy --all stacks --var-file environments/preview.hclvars --var "env=$env" --auto-approve --destroy-data
	;;
*) die "expected apply or destroy" ;;
esac
