# shellcheck shell=sh disable=SC2154
# Usage: admin.sh NAME

log_in "$1"
section identity
cat "$login"/pki/*/tls.pem
section ca
cat "$login"/pki/*/ca.crt
section end
