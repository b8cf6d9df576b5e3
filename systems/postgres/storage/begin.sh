# Make the checkpoints and the empty place of the new storage. `$2` the directory that is wanted, or nothing, `$3` all that is wanted,
# `$4` the run, `$5` the configuration file of the node.
. ./places.sh
place=$(place_for "$1") pivot=$(pivot_for "$1"); other=$pivot.rollgate-other
# From the note of the pivot on, whatever lies there counts as ours.
[ ! -e "$other" ] && [ ! -L "$other" ] || fail "$other already exists"
[ ! -e "$place" ] || [ -z "$(ls -A "$place" 2>&1)" ] || fail "$place is not empty"
# A node that was copied from another one during its change has them.
rm -f "$data/rollgate-new" "$data/rollgate-old" && mkdir -m 700 "$work" || exit
[ ! -e "$place" ] || write_state found "$place"
write_state bin "$bin"; write_state libraries "$libraries"; write_state configuration "$4"; write_state wanted "$2"; write_state pivot "$pivot"
[ "$place" = "$other" ] || ln -s "$place" "$other" || exit
# Debian starts a server with the group of its directory.
mkdir -p "$place" && { chgrp --reference="$real" "$place" || chgrp "$(id -g)" "$place"; } || exit
chmod --reference="$real" "$place" && flush "${other%/*}/" "${work%/*}/" || exit
write_state run "$3"
