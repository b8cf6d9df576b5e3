# Make the node's data of the copy, which is promoted. `$CLOSE`, for psql, takes their log-in from the roles that `$LOGINS` lists.
. ./new.sh
[ -n "$(read_state promoted)" ] || fail 'the standby has not been promoted'
if [ -z "$(read_state upgraded)" ]; then
  # Both share their files once they are linked, and pg_upgrade sets the control file aside then. Nobody has written into them yet.
  stop_server "$new" QUIT; stop_server "$old"
  [ ! -e "$old/global/pg_control.old" ] || mv "$old/global/pg_control.old" "$old/global/pg_control" || exit
  [ "$(control_value "$former" "$old" 'Database cluster state')" = 'shut down' ] || { start_server "$former" "$old"; await true; stop_server "$old"; }
  initialise "$@"; upgrade --jobs "$JOBS"; write_state upgraded yes
fi
if [ -z "$(read_state identity)" ]; then
  stop_server "$new"; start_server "$later" "$new"; await true
  [ -n "$(read_state logins)" ] || { roles=$(run_sql -c "$LOGINS") && write_state logins "$roles"; } || exit 75
  printf '%s\n' "$CLOSE" | run_sql >/dev/null || exit 75
  stop_server "$new"; write_state identity "$(control_value "$later" "$new" 'Database system identifier')"
fi
if [ -d "$new" ]; then
  unknown=$(configure) && write_state unknown "$(printf '%s\n' "$(read_state unknown)" "$unknown" | sort -u)" || exit
  flush_listed find "$new" -maxdepth 3 -type f -name '*.conf' -print && mv -T "$new" "$data" && flush "${data%/*}/" || exit
fi
rm -rf "$old" && clear_places "$(places_of "$former")" && read_state unknown
