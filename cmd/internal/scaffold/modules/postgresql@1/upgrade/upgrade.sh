# Moves the data of the former major version, unless that has been done. Until the load has succeeded, the former version
# can start again. Afterward it cannot, because its control file has another name, as after pg_upgrade.
. /module/common.sh
target=$PGDATA
control=/former/pgdata/global/pg_control

[ ! -e "$target" ] && [ "${MEMBER_INDEX-0}" = 0 ] || exit 0
if [ -e $control ]; then
	PGDATA=/former/pgdata
	has_all_commits || refuse "The upgrade needs the first member as the primary. Its data is unchanged."
	rm -f $PGDATA/standby.signal
	touch /upgrade/wanted
	until pg_isready -q -h /upgrade; do sleep 1; done

	PGDATA=$target.upgraded
	rm -rf "$PGDATA"
	load_from -h /upgrade

	rm /upgrade/wanted
	while [ -e /former/pgdata/postmaster.pid ]; do sleep 1; done
	mv $control $control.old
	sync /former/pgdata/global
fi
if [ -e $control.old ] && [ -e "$target.upgraded" ]; then
	mv -T "$target.upgraded" "$target"
	sync "$target/.."
	echo "The data is upgraded. Remove the module's input upgrade."
fi
