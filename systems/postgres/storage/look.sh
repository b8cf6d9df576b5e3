# Usage: look.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Prints the state of a storage change for `readDisks` in disks.ts, one value per line: the resolved data
# directory, its checksum version, whether it is at NEW_DIRECTORY (which may be empty), the stage, and four
# state files that layout.sh describes.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). layout.sh consumes DATA_DIRECTORY
# (`$data`), so `$1` is NEW_DIRECTORY, and an empty value counts as `there`. The working directory `$work`
# exists only during a change.
. ./layout.sh
echo "$real_data"
# An unreadable control file must not prevent a rollback from a broken storage.
checksum_version "$data" || echo
is_data_at "$1" && echo there || echo elsewhere
if is_cut_over; then echo cut-over; elif [ -d "$work" ]; then echo begun; else echo none; fi
# Print the ID of the change, the ID of its run, the LSN at which table checksums were recorded for
# validation, and `yes` if both copies are complete. A missing state file yields an empty line.
printf '%s\n' "$(read_state wanted)" "$(read_state run)" "$(read_state position)" "$(read_state made)"
