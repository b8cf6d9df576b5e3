# Usage: begin.sh DATA_DIRECTORY NEW_DIRECTORY CHANGE_ID RUN_ID CONFIG_FILE
#
# Creates the state files and an empty directory (`$storage`) for a second copy of a PostgreSQL data
# directory. A later cutover swaps it in, to move the node or change its data checksums. For example:
#
#   `$data` is      requested     `$pivot`  new copy              cutover swaps `$pivot` with
#   /pg             nothing       /pg       /pg.rollgate-other    the new copy
#   /pg -> /a/pg    nothing       /a/pg     /a/pg.rollgate-other  the new copy
#   /pg -> /a/pg    /pg           /pg       /pg.rollgate-other    the new copy
#   either          /b/pg         /pg       /b/pg                 the link /pg.rollgate-other -> /b/pg
#
# The last column is `$inactive`. `write_state NAME VALUE` durably writes `$work/NAME`, and `found` records a
# directory that already existed, which a rollback must keep. layout.sh shifts DATA_DIRECTORY into `$data`
# (resolved in `$real_data`), so `$1` is NEW_DIRECTORY, which may be empty.
. ./layout.sh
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
