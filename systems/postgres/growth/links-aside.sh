# Usage: links-aside.sh MOVED_DATA_DIRECTORY SUFFIX
#
# directory.ts runs this after moving a data directory aside. The script adds the same suffix to the linked
# WAL and tablespace directories, updates the links, and leaves empty directories at the original paths. It
# prints MOVED_DATA_DIRECTORY if that exists, and is idempotent.
. ../../../shell/flush.sh
[ -d "$1" ] || exit 0
for link in "$1/pg_wal" "$1"/pg_tblspc/*; do
  [ -L "$link" ] && directory=$(readlink -m "$link") && [ "$directory" = "${directory%".$2"}" ] || continue
  [ -e "$directory.$2" ] || [ ! -e "$directory" ] || mv -T "$directory" "$directory.$2" || exit
  (umask 077; mkdir -p "$directory") && flush "${directory%/*}/" && ln -sfn "$directory.$2" "$link" && flush "${link%/*}" || exit
done
echo "$1"
