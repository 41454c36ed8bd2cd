# Patroni runs this script with the arguments ACTION ROLE CLUSTER.
. /module/common.sh
[ "$2" = primary ] || exit 0

# The promotion may still be in progress. Patroni ends the script if the role changes again.
until set_password; do sleep 1; done
create_extensions
