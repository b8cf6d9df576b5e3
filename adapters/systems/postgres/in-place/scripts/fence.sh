# Usage: fence.sh DATA_DIRECTORY [CLUSTER_STATE [CHECKPOINT]]
#
# Moves a stopped node's old data out of the reach of its service, and then verifies the control file. The script
# prints the location of the last checkpoint. If the verification fails, it moves the data back.
# shellcheck disable=SC2154
. ./build.sh
. ./slots.sh
lock_state; require_decision none
if has fenced; then read_state "$state/fenced"; exit; fi
[ -d "$fenced_dir" ] || move_directory "$old_data" "$fenced_dir"
leave_placeholder "$old_data" "$fenced_dir"
# The service may have restarted the server before the move.
stop_server "$fenced_dir"
reject() { remove_placeholder "$old_data"; move_directory "$fenced_dir" "$old_data"; fail "$1"; }

cluster_state=$(control_value "$old_bin" "$fenced_dir" 'Database cluster state')
checkpoint=$(control_value "$old_bin" "$fenced_dir" 'Latest checkpoint location')
[ "$cluster_state" = "${1:-$cluster_state}" ] || reject "the cluster state is \"$cluster_state\", expected \"$1\""
[ "$checkpoint" = "${2:-$checkpoint}" ] || reject "the last checkpoint is at $checkpoint, but the primary shut down at $2"
if [ "$role" = primary ]; then reason=$(why_undrained "$checkpoint"); [ -z "$reason" ] || reject "$reason"; fi
if [ "$role" = primary ] && [ "$archives_wal" = true ]; then
  for file in "$fenced_dir"/pg_wal/archive_status/*.ready; do
    [ ! -e "$file" ] || reject "WAL file $(basename "$file" .ready) was not archived before the shutdown"
  done
fi

rm -rf "$work_dir/links" && mkdir -p "$work_dir/links/pg_tblspc" && cd "$fenced_dir" || exit
for link in pg_wal pg_tblspc/*; do
  if [ -L "$link" ]; then ln -s "$(readlink -m "$link")" "$work_dir/links/$link" || exit; fi
done
flush "$work_dir/links/pg_tblspc" "$work_dir/links" "$work_dir" && record fenced "$checkpoint" && echo "$checkpoint"
