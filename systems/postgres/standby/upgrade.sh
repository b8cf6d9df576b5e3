# Usage: upgrade.sh DATA_DIRECTORY SUPERUSER INITDB_OPTION...
#
# Upgrades the promoted clone (`$old`) into `$new`, fences it against clients, and renames it to the data
# directory. A repeated call skips the completed phases. The script prints the settings that the new version
# does not recognize. Exit code 75 allows a retry.
#
# In addition to the environment of new.sh, upgrade.ts passes `$JOBS` for pg_upgrade, the psql script
# `$FENCE_SQL`, and the query `$LOGINS_SQL`, which lists the roles that the fence sets to NOLOGIN.
#
# The clone is a physical copy of a major upgrade's source. `$old`, `$new` and the state files are in a
# directory next to the initially empty data directory `$data`. The last state file selects where to resume:
#
#   promoted               Run initdb (`init_cluster`) and `pg_upgrade --link` (`upgrade`) from the start.
#   upgraded or logins     Start `$new` privately, wait for connections (`await true`), and fence it.
#   identity, with `$new`  Install the source's configuration (`configure`), and rename `$new` to `$data`.
#   identity, no `$new`    Remove `$old`, and print the settings that were saved in `unknown`.
#
# new.sh shifts the first two arguments, so `$@` is the initdb options.
. ./new.sh
[ -n "$(read_state promoted)" ] || fail 'the standby has not been promoted'
if [ -z "$(read_state upgraded)" ]; then
  # An interrupted `pg_upgrade --link` may have renamed the old control file. Restoring it is safe, because
  # no server has written to the shared files yet.
  stop_server "$new" QUIT; stop_server "$old"
  [ ! -e "$old/global/pg_control.old" ] || mv "$old/global/pg_control.old" "$old/global/pg_control" || exit
  # pg_upgrade requires a clean shutdown, so run crash recovery if necessary.
  [ "$(control_value "$old_bin" "$old" 'Database cluster state')" = 'shut down' ] || { start_server "$old_bin" "$old"; await true; stop_server "$old"; }
  init_cluster "$@"; upgrade --jobs "$JOBS"; write_state upgraded yes
fi
# Fence the new cluster. Record the roles first, because the query no longer finds them afterward.
if [ -z "$(read_state identity)" ]; then
  stop_server "$new"; start_server "$new_bin" "$new"; await true
  [ -n "$(read_state logins)" ] || { roles=$(run_sql -c "$LOGINS_SQL") && write_state logins "$roles"; } || exit 75
  printf '%s\n' "$FENCE_SQL" | run_sql >/dev/null || exit 75
  stop_server "$new"; write_state identity "$(control_value "$new_bin" "$new" 'Database system identifier')"
fi
# Install the configuration, and rename the new cluster to the data directory.
if [ -d "$new" ]; then
  unknown=$(configure) && write_state unknown "$(printf '%s\n' "$(read_state unknown)" "$unknown" | sort -u)" || exit
  flush_listed find "$new" -maxdepth 3 -type f -name '*.conf' -print && mv -T "$new" "$data" && flush "${data%/*}/" || exit
fi
# Remove the old version's files. The new cluster has its own hard links to the data.
rm -rf "$old" && clear_tablespaces "$(tablespace_pattern "$old_bin")" && read_state unknown
