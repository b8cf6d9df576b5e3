# Usage: wipe.sh DATA_DIRECTORY UPGRADE_NAME
#
# Removes the clone and the data that a major upgrade created on this target host, for wipe.ts. The host
# stays reserved. The script fails without changes if the host or the data does not belong to this upgrade,
# or if a server runs in the data directory. work.sh defines the paths.
#
# This happens when the upgrade starts over or is rolled back. server.sh consumes DATA_DIRECTORY (`$data`), so
# `$1` is UPGRADE_NAME. The working directory `$work` contains the clone of the source (`$old`), the result of
# pg_upgrade (`$new`), the source's configuration files (`carried`), and state files. `mark` names the upgrade
# that reserved the host, and `data_origin` compares the data's system identifier with the recorded one.
. ./server.sh
[ "$(read_state mark)" = "$1" ] || fail "$work does not belong to the major upgrade from $1"
[ "$(data_origin)" != others ] || fail "$data contains data that rollgate did not create"
! server_pid "$data" >/dev/null || fail "a server is still running in $data"
stop_server "$old" QUIT; stop_server "$new" QUIT
# Rename first, so that the service can never start on partially deleted data.
is_empty "$data" || { rm -rf "$work/gone" && mv -T "$data" "$work/gone" && mkdir -m 700 "$data"; } || exit
# Durably remove the clone's completion marker first, so that a partially deleted clone is never reused.
rm -f "$work/copied" && flush "$work" && rm -rf "$work/gone" "$old" "$new" "$work/carried" && clear_tablespaces '*' || exit
# Reset the progress. `attempted` stays, so that the next attempt prefers a spare clone on another host.
cd "$work" && rm -f position promoted upgraded identity logins unknown whole password && flush "$work"
