# Usage: drop.sh DATA_DIRECTORY old|new
#
# Removes the given storage when a storage change is finalized or rolled back, and fails if that storage is
# active. The working directory remains until storage.ts has also dropped the replication slot. layout.sh
# defines the paths.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). shadow.sh consumes DATA_DIRECTORY
# (`$data`, resolved in `$real_data`). `$inactive` is the unused copy or a symbolic link to it, and `$work`
# contains the state files.
. ./shadow.sh
# `$pivot`, the path that the cutover swaps, is recorded before a copy is created. Without it, none exists.
[ -n "$pivot" ] || exit 0
is_cut_over && active=new || active=old
storage=$(readlink -m "$inactive")
[ "$active" != "$1" ] && [ "$storage" != "$real_data" ] || fail "cannot remove the $1 storage because the node is using it"
# Durably remove the completion markers first, so that no cutover or retry uses a partially deleted copy.
# Label the active copy, because `is_cut_over` can no longer rely on the label in the other one.
rm -f "$work/made" "$work/copied" "$work/run" && touch "$data/rollgate-$active" && flush "$work" "$data/" || exit
# Stop the temporary standby that kept the copy current, with an immediate shutdown.
stop_server "$inactive" QUIT
# Remove the control file first, so that no server can start on partially deleted data.
[ ! -d "$storage" ] || { rm -f "$storage/global/pg_control" && find "$storage" -xdev -mindepth 1 -delete; } || exit
# Keep a directory that existed before the change (`found`), and tolerate a link target that cannot be
# removed.
[ ! -d "$storage" ] || [ "$storage" = "$(readlink -m "$(read_state found)/")" ] || rmdir "$storage" || [ -L "$inactive" ] || exit
rm -f "$inactive"
