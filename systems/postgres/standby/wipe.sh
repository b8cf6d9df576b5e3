# Usage: wipe.sh DATA_DIRECTORY UPGRADE_NAME
#
# Removes the clone and the data that a major upgrade created on this target host, for wipe.ts. The host
# stays reserved. The script fails without changes if the host or the data does not belong to this upgrade,
# or if a server runs in the data directory. work.sh defines the paths.
. ./server.sh
[ "$(read_state mark)" = "$1" ] || fail "$work does not belong to the major upgrade from $1"
[ "$(data_origin)" != others ] || fail "$data contains data that rollgate did not create"
! server_pid "$data" >/dev/null || fail "a server is still running in $data"
stop_server "$old" QUIT; stop_server "$new" QUIT
# Rename first, so that the service can never start on partially deleted data.
is_empty "$data" || { rm -rf "$work/gone" && mv -T "$data" "$work/gone" && mkdir -m 700 "$data"; } || exit
rm -f "$work/copied" && flush "$work" && rm -rf "$work/gone" "$old" "$new" "$work/carried" && clear_tablespaces '*' || exit
cd "$work" && rm -f position promoted upgraded identity logins unknown whole password && flush "$work"
