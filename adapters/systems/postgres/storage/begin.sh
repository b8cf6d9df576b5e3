# Usage: begin.sh DATA_DIRECTORY NEW_DIRECTORY CHANGE_ID RUN_ID CONFIG_FILE
#
# Creates the state files and an empty directory for a second copy of a PostgreSQL data directory. A later
# cutover swaps `$swap_path` with `$inactive_copy`, which is that directory or a link to it. NEW_DIRECTORY is
# empty if the node does not move and only its data checksums change.
data_dir=$1 requested_dir=$2 change_id=$3 run_id=$4 config_path=$5
. ./layout.sh
new_copy=$(new_copy_path_for "$requested_dir") swap_path=$(swap_path_for "$requested_dir"); inactive_copy=$swap_path.rollgate-other

# Check before recording `$swap_path`, because from then on a rollback deletes whatever is at these paths.
if [ -e "$inactive_copy" ] || [ -L "$inactive_copy" ]; then fail "$inactive_copy already exists"; fi
if [ -e "$new_copy" ] && [ -n "$(ls -A "$new_copy" 2>&1)" ]; then fail "$new_copy is not empty"; fi

# A node inherits these markers if it was cloned from another node during that node's storage change.
rm -f "$data_dir/rollgate-new" "$data_dir/rollgate-old" && mkdir -m 700 "$work_dir" || exit
# A rollback must keep a directory that already existed.
if [ -e "$new_copy" ]; then write_state "$preexisting_dir_file" "$new_copy"; fi
# Save the running server's paths for the scripts that run while the node is stopped.
write_state "$bin_dir_file" "$bin_dir"; write_state "$library_path_file" "$library_path"; write_state "$config_path_file" "$config_path"
write_state "$change_id_file" "$change_id"; write_state "$swap_path_file" "$swap_path"

if [ "$new_copy" != "$inactive_copy" ]; then ln -s "$new_copy" "$inactive_copy" || exit; fi
# Debian runs the server with the group of its data directory.
mkdir -p "$new_copy" && { chgrp --reference="$real_data_dir" "$new_copy" || chgrp "$(id -g)" "$new_copy"; } || exit
chmod --reference="$real_data_dir" "$new_copy" && flush "${inactive_copy%/*}/" "${work_dir%/*}/" || exit
# The run ID comes last. Without it, a retry removes this attempt and starts again.
write_state "$run_id_file" "$run_id"
