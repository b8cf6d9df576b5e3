# Remove the copy of a machine that is marked `$2`, and the data that was made there: no other, and none that a server works in.
. ./server.sh
[ "$(read_state mark)" = "$1" ] || fail "$work does not belong to the major upgrade from $1"
[ "$(whose_data)" != others ] || fail "$data contains data that rollgate did not create"
! server_pid "$data" >/dev/null || fail "a server is still running in $data"
stop_server "$old" QUIT; stop_server "$new" QUIT
# By one rename it is no data any more.
is_empty "$data" || { rm -rf "$work/gone" && mv -T "$data" "$work/gone" && mkdir -m 700 "$data"; } || exit
rm -f "$work/copied" && flush "$work" && rm -rf "$work/gone" "$old" "$new" "$work/carried" && clear_places '*' || exit
cd "$work" && rm -f position promoted upgraded identity logins unknown whole password && flush "$work"
