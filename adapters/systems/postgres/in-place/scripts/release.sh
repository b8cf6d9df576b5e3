# Usage: release.sh DATA_DIRECTORY old|new SUFFIX
#
# Removes the state of a finished upgrade, given the version that remains. Old data that a rollback could not use is
# kept with SUFFIX, because only it has the contents of unlogged tables. It is disabled as pg_upgrade does. After
# finalization, the same name is given to the operator's files of which the new data directory has no identical copy.
# shellcheck disable=SC2154
data_dir=$1
. ./work.sh
if has record; then
  if [ "$1" = new ]; then
    remove_placeholder "$retired_data"; remove_copies "$fenced_dir" "$new_data"; remove_empty_directories "$fenced_dir"
    rm -rf "$host_state_dir"
  else remove_placeholder "$staged_data"; fi
  # No script can run for a node whose data directory is a dangling link.
  if [ -L "$data_dir" ] && [ ! -e "$data_dir" ]; then leave_placeholder "$old_data" "$new_data"; fi
  if [ -e "$fenced_dir/global/pg_control" ]; then mv "$fenced_dir/global/pg_control" "$fenced_dir/global/pg_control.old" || exit; fi
  if [ -d "$fenced_dir" ]; then move_directory "$fenced_dir" "$old_data.$2"; fi
fi
# The rename removes all state files at once.
if [ -d "$work_dir" ]; then rm -rf "$work_dir.removed"; move_directory "$work_dir" "$work_dir.removed"; fi
rm -rf "$work_dir.removed"
