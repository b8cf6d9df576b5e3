# Usage: drop.sh DATA_DIRECTORY old|new
#
# Removes one of the two copies (storages) of a data directory that exist while a PostgreSQL node moves or
# changes its data checksums. Finalization removes `old`, and a rollback `new`. The script fails if that copy
# is active. For a move from /pg to /b/pg:
#
#                  `$data`: /pg             `$inactive`: /pg.rollgate-other
#   old is active  the original directory   a link to /b/pg
#   new is active  a link to /b/pg          the original directory
#
# The state directory `$work` remains until storage.ts has also dropped the replication slot. shadow.sh shifts
# DATA_DIRECTORY into `$data` (resolved in `$real_data`), so `$1` is `old` or `new`.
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
