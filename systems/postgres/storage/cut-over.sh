# Usage: cut-over.sh DATA_DIRECTORY old|new
#
# Switches a stopped replica to the given storage. The script copies everything that the inactive storage lacks, and then swaps the
# two storages atomically. The active storage only gains a marker file, so the script can be interrupted and repeated at any point.
. ./shadow.sh
. ./copy-wal.sh
. ./exchange.sh
wanted=$1

# PostgreSQL rewrites postmaster.opts at every start, which reveals a node that was started and stopped again.
last_start_time() { stat -c %y "$data/postmaster.opts" 2>&1; }
require_node_stopped() {
  ! server_pid "$data" >/dev/null && [ "$(last_start_time)" = "$started_at" ] || fail 'the node was started during the storage cutover'
}

is_active_storage_intact() { checksums_of "$data" && "$bin/postgres" -D "$data" --config_file="$(read_state configuration)" -C port; }

# Replaces a top-level entry of the inactive storage, or removes it if the active storage has none.
mirror() { rm -rf "${other:?}/$1" && { [ ! -e "$data/$1" ] && [ ! -L "$data/$1" ] || cp -a "$data/$1" "$other/$1"; } || exit; }

# WAL does not contain configuration files, certificates or replication slots.
copy_unreplicated_files() {
  skipped='base|global|pg_(commit_ts|dynshmem|logical|multixact|notify|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact)'
  skipped="$skipped|PG_VERSION|postmaster.pid|backup_label|standby.signal|rollgate-(old|new)"
  find "$data/" "$other/" -mindepth 1 -maxdepth 1 -printf '%f\n' | sort -u | grep -vxE "$skipped" |
    while IFS= read -r name; do mirror "$name"; done || exit
  cp -a "$data/pg_logical/mappings" "$other/pg_logical" || exit
}

is_cut_over && active=new || active=old
# A previous attempt may have been interrupted between the swap and its flush.
[ "$active" != "$wanted" ] || { flush "${other%/*}/"; exit; }

[ -n "$(read_state made)" ] && [ -e "$other/standby.signal" ] || fail "$other is not a complete copy of a replica"
started_at=$(last_start_time)
require_node_stopped
stop_server "$other"
[ -e "$data/standby.signal" ] || fail 'the node is not a replica'

copy_wal
copy_archive_status
# A rollback must not copy files from a new storage on which the server cannot start.
if [ "$wanted" = new ] || is_active_storage_intact >/dev/null; then copy_unreplicated_files; else mirror postmaster.opts; fi
cp -p "$data/standby.signal" "$other" && rm -f "$other/postmaster.pid" && touch "$data/rollgate-$active" || exit
sync -f "$other/" && flush "$data/" || exit

require_node_stopped
exchange "$pivot" "$other" && flush "${other%/*}/"
