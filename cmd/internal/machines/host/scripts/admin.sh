# shellcheck shell=sh disable=SC2154
# Usage: admin.sh NAME LIFETIME

export BERTH_LOCAL_LOGIN_TTL="$2" # unlike a flag, older programs ignore it
log_in "$1"
section identity
cat "$login"/pki/*/tls.pem
section ca
cat "$login"/pki/*/ca.crt
section end
