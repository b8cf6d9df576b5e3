# Usage: look.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Prints the state of a storage change for disks.ts, one value per line. Such a change moves a PostgreSQL node
# or changes its data checksums, by swapping in a second copy of the data directory. Line 4 is the stage:
#
#   none      No change is in progress, so the state directory `$work` does not exist.
#   begun     The node uses the old copy, either before the swap or after a rollback.
#   cut-over  The node uses the new copy, and the change is not finalized.
#
# layout.sh shifts DATA_DIRECTORY into `$data` (resolved in `$real_data`), so `$1` is NEW_DIRECTORY. An empty
# value requests no move, and counts as `there`.
. ./layout.sh
echo "$real_data"
# An unreadable control file must not prevent a rollback from a broken storage.
checksum_version "$data" || echo
is_data_at "$1" && echo there || echo elsewhere
if is_cut_over; then echo cut-over; elif [ -d "$work" ]; then echo begun; else echo none; fi
# Print the ID of the change, the ID of its run, the LSN at which table checksums were recorded for
# validation, and `yes` if both copies are complete. A missing state file yields an empty line.
printf '%s\n' "$(read_state wanted)" "$(read_state run)" "$(read_state position)" "$(read_state made)"
