# `$1` data that was set aside, `$2` its suffix. What it has on other disks gets the same one, and leaves an empty directory.
# Prints `$1` where there is anything.
. ../../../shell/flush.sh
[ -d "$1" ] || exit 0
for link in "$1/pg_wal" "$1"/pg_tblspc/*; do
  [ -L "$link" ] && place=$(readlink -m "$link") && [ "$place" = "${place%".$2"}" ] || continue
  [ -e "$place.$2" ] || [ ! -e "$place" ] || mv -T "$place" "$place.$2" || exit
  (umask 077; mkdir -p "$place") && flush "${place%/*}/" && ln -sfn "$place.$2" "$link" && flush "${link%/*}" || exit
done
echo "$1"
