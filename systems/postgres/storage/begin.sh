# Usage: begin.sh DATA_DIRECTORY NEW_DIRECTORY CHANGE_ID RUN_ID CONFIG_FILE
#
# Starts a storage change for storage.ts, by creating the state files and an empty directory for the new
# storage. NEW_DIRECTORY is empty if the location does not change. The state file `found` records a directory
# that already existed. layout.sh defines the paths.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). layout.sh consumes DATA_DIRECTORY
# (`$data`, resolved in `$real_data`), so `$1` is NEW_DIRECTORY. `read_state` and `write_state` access one
# durable file per name in the working directory `$work`.
. ./layout.sh
# `$storage` will contain the new copy. The cutover swaps the pivot, which is the path of the active copy,
# with `$inactive`, which is `$storage` itself or a symbolic link to it.
storage=$(new_storage_for "$1") pivot=$(pivot_for "$1"); inactive=$pivot.rollgate-other
# Check before recording the pivot, because from then on a rollback deletes whatever is at these paths.
[ ! -e "$inactive" ] && [ ! -L "$inactive" ] || fail "$inactive already exists"
[ ! -e "$storage" ] || [ -z "$(ls -A "$storage" 2>&1)" ] || fail "$storage is not empty"
# A node inherits these markers if it was cloned from another node during that node's storage change.
rm -f "$data/rollgate-new" "$data/rollgate-old" && mkdir -m 700 "$work" || exit
[ ! -e "$storage" ] || write_state found "$storage"
# Save the server's binary directory and LD_LIBRARY_PATH for the scripts that run while the node is stopped.
write_state bin "$bin"; write_state libraries "$libraries"; write_state configuration "$4"; write_state wanted "$2"; write_state pivot "$pivot"
[ "$storage" = "$inactive" ] || ln -s "$storage" "$inactive" || exit
# Debian runs the server with the group of its data directory.
mkdir -p "$storage" && { chgrp --reference="$real_data" "$storage" || chgrp "$(id -g)" "$storage"; } || exit
chmod --reference="$real_data" "$storage" && flush "${inactive%/*}/" "${work%/*}/" || exit
# The run ID comes last. Without it, a retry removes this attempt and starts again.
write_state run "$3"
