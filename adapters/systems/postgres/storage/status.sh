# Usage: status.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Prints the state of a storage change for disks.ts, one value per line. Line 4 is the stage:
#
#   none      No change is in progress, so the state directory `$work_dir` does not exist.
#   begun     The node uses the old copy, either before the swap or after a rollback.
#   cut-over  The node uses the new copy, and the change is not finalized.
#
# An empty NEW_DIRECTORY requests no move, and counts as `there`.
data_dir=$1 requested_dir=$2
. ./layout.sh
echo "$real_data_dir"
# An unreadable control file must not prevent a rollback from a broken storage.
checksum_version "$data_dir" || echo
if is_data_at "$requested_dir"; then echo there; else echo elsewhere; fi
if is_cut_over; then echo cut-over; elif [ -d "$work_dir" ]; then echo begun; else echo none; fi
# A missing state file yields an empty line.
printf '%s\n' "$(read_state "$change_id_file")" "$(read_state "$run_id_file")" "$(read_state "$checksums_lsn_file")" "$(read_state "$copies_complete_file")"
