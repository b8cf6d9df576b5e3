# Usage: cut-over.sh DATA_DIRECTORY old|new
#
# Switches a stopped replica to the given storage. The script copies everything that the inactive storage lacks, and then swaps the
# two storages atomically. The active storage only gains a marker file, so the script can be interrupted and repeated at any point.
#
# A storage is one of two copies of the data directory. A temporary standby has kept the inactive one nearly
# current, and a rollback requests `old`. For a move from /pg to /b/pg:
#
#                  `$data`: /pg             `$inactive`: /pg.rollgate-other
#   old is active  the original directory   a link to /b/pg
#   new is active  a link to /b/pg          the original directory
#
# `$pivot` is `$data`, or its resolved path if only data checksums change. Each copy takes its marker file
# (`rollgate-old` or `rollgate-new`) along, from which `is_cut_over` tells that the new one is active.
# shadow.sh shifts DATA_DIRECTORY into `$data`.
. ./shadow.sh
. ./copy-wal.sh
. ./exchange.sh
wanted=$1

# PostgreSQL rewrites postmaster.opts at every start, which reveals a node that was started and stopped again.
last_start_time() { stat -c %y "$data/postmaster.opts" 2>&1; }
require_node_stopped() {
  ! server_pid "$data" >/dev/null && [ "$(last_start_time)" = "$started_at" ] || fail 'the node was started during the storage cutover'
}

# Succeeds if the control file is readable and the configuration can be parsed.
is_active_storage_intact() { checksum_version "$data" && "$bin/postgres" -D "$data" --config_file="$(read_state configuration)" -C port; }

# Replaces a top-level entry of the inactive storage, or removes it if the active storage has none.
mirror() { rm -rf "${inactive:?}/$1" && { [ ! -e "$data/$1" ] && [ ! -L "$data/$1" ] || cp -a "$data/$1" "$inactive/$1"; } || exit; }

# WAL does not contain configuration files, certificates or replication slots.
copy_unreplicated_files() {
  skipped='base|global|pg_(commit_ts|dynshmem|logical|multixact|notify|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact)'
  skipped="$skipped|PG_VERSION|postmaster.pid|backup_label|standby.signal|rollgate-(old|new)"
  find "$data/" "$inactive/" -mindepth 1 -maxdepth 1 -printf '%f\n' | sort -u | grep -vxE "$skipped" |
    while IFS= read -r name; do mirror "$name"; done || exit
  cp -a "$data/pg_logical/mappings" "$inactive/pg_logical" || exit
}

is_cut_over && active=new || active=old
# A previous attempt may have been interrupted between the swap and its flush.
[ "$active" != "$wanted" ] || { flush "${inactive%/*}/"; exit; }

# The state file `made` exists only while both storages are complete.
[ -n "$(read_state made)" ] && [ -e "$inactive/standby.signal" ] || fail "$inactive is not a complete copy of a replica"
started_at=$(last_start_time)
require_node_stopped
stop_server "$inactive"
[ -e "$data/standby.signal" ] || fail 'the node is not a replica'

copy_wal
copy_archive_status
# A rollback must not copy files from a new storage on which the server cannot start.
if [ "$wanted" = new ] || is_active_storage_intact >/dev/null; then copy_unreplicated_files; else mirror postmaster.opts; fi
cp -p "$data/standby.signal" "$inactive" && rm -f "$inactive/postmaster.pid" && touch "$data/rollgate-$active" || exit
sync -f "$inactive/" && flush "$data/" || exit

require_node_stopped
exchange "$pivot" "$inactive" && flush "${inactive%/*}/"
