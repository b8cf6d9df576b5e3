# Moves a node's old data out of the way before a rebuild, or resumes an interrupted move. Exits with 46 if the
# destination exists. Runs inside change.sh, which provides `flush` (fsync) and `record_change` (a journal entry).
#
# The method `whole` renames the directory. `contents`, which a mount point requires, collects its entries in a
# staging directory and renames that. The last two arguments name entries that must not move, and can be empty.
data_dir=$1 destination=$2 method=$3 state_dir_name=$4 start_blocker_name=$5
staging_dir=$destination.part

# `.rollgate` can contain the destination.
find_movable() { find "$data_dir/" -mindepth 1 -maxdepth 1 ! -name .rollgate ! -name lost+found ! -name "$state_dir_name" ! -name "$start_blocker_name" "$@"; }
rename_to_destination() { mv -T "$1" "$destination" && flush "${destination%/*}/" && record_change; }

[ -e "$data_dir" ] || exit 0
first_entry=$(find_movable -print -quit) || exit 1
# An empty directory needs no move, unless an interrupted move has already staged its contents.
if [ -z "$first_entry" ] && [ ! -d "$staging_dir" ]; then exit 0; fi
if [ -e "$destination" ] || [ -L "$destination" ]; then exit 46; fi
if [ "$method" = whole ]; then rename_to_destination "$data_dir"; exit; fi

umask 077
mkdir -p "$staging_dir" || exit 1
# Top-level files move first. A server needs them to recognize its data, and so cannot start on the remainder.
find_movable -type f -exec mv -n -t "$staging_dir" {} + && flush "$staging_dir" "$data_dir/" || exit 1
find_movable -exec mv -n -t "$staging_dir" {} + || exit 1
# `mv -n` does not overwrite, so a remaining entry indicates a name conflict.
[ -z "$(find_movable -print -quit)" ] || { echo "$data_dir and $staging_dir contain entries with the same name" >&2; exit 1; }
flush "$staging_dir" "$data_dir/" && rename_to_destination "$staging_dir"
