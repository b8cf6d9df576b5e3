# Usage: links-aside.sh MOVED_DATA_DIRECTORY SUFFIX
#
# directory.ts runs this after moving a data directory aside. The script adds the same suffix to the linked
# WAL and tablespace directories, updates the links, and leaves empty directories at the original paths. It
# prints MOVED_DATA_DIRECTORY if that exists, and is idempotent.
#
# This preserves a replica's previous data when the replica is rebuilt or removed.
. ../../../shell/flush.sh
[ -d "$1" ] || exit 0
for link in "$1/pg_wal" "$1"/pg_tblspc/*; do
  # Skip entries that are not links, and links whose target already has the suffix.
  [ -L "$link" ] && directory=$(readlink -m "$link") && [ "$directory" = "${directory%".$2"}" ] || continue
  # Rename the directory, unless an interrupted attempt has done so or the directory is missing.
  [ -e "$directory.$2" ] || [ ! -e "$directory" ] || mv -T "$directory" "$directory.$2" || exit
  # Update the link only after the rename is on disk (`flush`), because the link marks this entry as done.
  (umask 077; mkdir -p "$directory") && flush "${directory%/*}/" && ln -sfn "$directory.$2" "$link" && flush "${link%/*}" || exit
done
echo "$1"
