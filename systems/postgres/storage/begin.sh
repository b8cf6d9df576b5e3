# Usage: begin.sh DATA_DIRECTORY NEW_DIRECTORY CHANGE_ID RUN_ID CONFIG_FILE
#
# Starts a storage change for storage.ts, by creating the state files and an empty directory for the new
# storage. NEW_DIRECTORY is empty if the location does not change. The state file `found` records a directory
# that already existed. layout.sh defines the paths.
. ./layout.sh
storage=$(new_storage_for "$1") pivot=$(pivot_for "$1"); inactive=$pivot.rollgate-other
# Check before recording the pivot, because from then on a rollback deletes whatever is at these paths.
[ ! -e "$inactive" ] && [ ! -L "$inactive" ] || fail "$inactive already exists"
[ ! -e "$storage" ] || [ -z "$(ls -A "$storage" 2>&1)" ] || fail "$storage is not empty"
# A node inherits these markers if it was cloned from another node during that node's storage change.
rm -f "$data/rollgate-new" "$data/rollgate-old" && mkdir -m 700 "$work" || exit
[ ! -e "$storage" ] || write_state found "$storage"
write_state bin "$bin"; write_state libraries "$libraries"; write_state configuration "$4"; write_state wanted "$2"; write_state pivot "$pivot"
[ "$storage" = "$inactive" ] || ln -s "$storage" "$inactive" || exit
# Debian runs the server with the group of its data directory.
mkdir -p "$storage" && { chgrp --reference="$real_data" "$storage" || chgrp "$(id -g)" "$storage"; } || exit
chmod --reference="$real_data" "$storage" && flush "${inactive%/*}/" "${work%/*}/" || exit
write_state run "$3"
