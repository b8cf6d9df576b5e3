# Defines the functions that create and remove the new version's data in `$build_dir`.
# shellcheck disable=SC2154
. ./work.sh
. ./database-files.sh
. ../../clone/private-server.sh
new_wal=$(read_state "$state/new-wal")

# pg_upgrade's servers outlive a terminated job. They inherit descriptor 5, so the lock is free only when all have
# exited, including one that has not written its PID file yet.
stop_private_servers() {
  exec 5>>"$work_dir/servers"
  until flock -w 0.1 5; do stop_server "$build_dir" QUIT; stop_server "$fenced_dir"; done
}

remove_build() {
  if was_new_data_promoted; then fail "$converted_dir was promoted, so it may contain writes that no other node has"; fi
  for link in "$work_dir"/links/pg_tblspc/*; do remove_tablespace_files "$link" "$to"; done
  if [ -n "$new_wal" ]; then remove_wal_files "$new_wal"; vacate "$new_wal"; fi
  # Until the data has been at the service's path, only the upgrade has written to it.
  if ! has exposed; then rm -rf "$build_dir" || exit; fi
  [ -d "$build_dir" ] || return 0
  remove_wal_files "$build_dir/pg_wal"
  for directory in "$build_dir"/pg_tblspc/*; do remove_tablespace_files "$directory" "$to"; done
  remove_data_files "$build_dir" || exit
  remove_copies "$build_dir" "$work_dir/config"; vacate "$build_dir"
}

# shellcheck disable=SC2120 # The function sets its own arguments.
run_initdb() {
  remove_build; eval "set -- $initdb_options"
  "$new_bin/initdb" --pgdata "$build_dir" --username "$superuser" --auth trust ${new_wal:+"--waldir=$new_wal"} "$@" >/dev/null || exit
  record initialized "$(control_value "$new_bin" "$build_dir" 'Database system identifier')"
}

# Concurrent fsync calls share their disk flushes, so this is several times faster than `initdb --sync-only`. The
# `sync` of uutils would flush every file system instead.
sync_build() (
  case $(sync --version) in *uutils*) exec "$new_bin/initdb" --sync-only --pgdata "$build_dir" >/dev/null ;; esac
  cd "$build_dir" && find -L . -path './pg_tblspc/*/*' ! -path "./pg_tblspc/*/PG_${to}_*" -prune -o -print0 >"$work_dir/unsynced" || exit
  xargs -0 -P 16 -n 80 sync <"$work_dir/unsynced" && flush .. ${new_wal:+"${new_wal%/*}/"}
)

# `pack NAME TAR_ARGUMENT...` and `unpack NAME` handle the archives that the worker relays. The compressor's checksum
# detects a damaged archive. `-P` permits extraction through the WAL and tablespace links.
pack() { archive=$work_dir/$1; shift; tar -cf "$archive" -I "$compressor" --no-recursion "$@" && flush "$archive"; }
unpack() { tar -xpPf "$work_dir/$1" -I "$compressor" -C "$build_dir" || exit; }

# Undoes pg_upgrade's protection of linked files. The caller ensures that the new version has not run on them.
enable_old_data() {
  if [ -e "$fenced_dir/global/pg_control.old" ]; then mv "$fenced_dir/global/pg_control.old" "$fenced_dir/global/pg_control" && flush "$fenced_dir/global" || exit; fi
}
