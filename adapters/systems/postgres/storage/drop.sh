# Usage: drop.sh DATA_DIRECTORY old|new
#
# Removes one storage, and fails if it is the active one. Finalization removes `old`, and a rollback `new`.
data_dir=$1 copy_to_remove=$2
. ./shadow.sh
if ! is_change_started; then exit 0; fi
if is_cut_over; then active=new; else active=old; fi
real_inactive_copy=$(readlink -m "$inactive_copy")
if [ "$active" = "$copy_to_remove" ] || [ "$real_inactive_copy" = "$real_data_dir" ]; then fail "cannot remove the $copy_to_remove storage because the node is using it"; fi
# Durably remove the completion markers first, so that no cutover or retry uses a partially deleted copy.
# Label the active copy, because `is_cut_over` can no longer rely on the label in the other one.
rm -f "$copies_complete_file" "$backup_complete_file" "$run_id_file" && touch "$data_dir/rollgate-$active" && flush "$work_dir" "$data_dir/" || exit
# Stop the temporary standby that kept the copy current, with an immediate shutdown.
stop_server "$inactive_copy" QUIT
keep_inactive_files "$copy_to_remove"
# Remove the control file first, so that no server can start on partially deleted data.
if [ -d "$real_inactive_copy" ]; then rm -f "$real_inactive_copy/global/pg_control" && find "$real_inactive_copy" -xdev -mindepth 1 -delete || exit; fi
if [ -d "$real_inactive_copy" ] && [ "$real_inactive_copy" != "$(readlink -m "$(read_state "$preexisting_dir_file")/")" ]; then
  # Tolerate a link target that cannot be removed.
  rmdir "$real_inactive_copy" || [ -L "$inactive_copy" ] || exit
fi
rm -f "$inactive_copy"
