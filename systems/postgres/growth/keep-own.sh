# Keep the configuration of a node that is made anew, and its links to other disks: its former data may be removed to make room.
. ./work.sh
[ "$own" = "$data" ] && [ -d "$data" ] || exit 0
rm -rf "$work/own" "$work/own.new" && mkdir "$work/own.new" && cd "$data" || exit
configuration -exec cp -a --parents -t "$work/own.new" {} + && mkdir "$work/own.new/pg_tblspc" || exit
for link in pg_wal pg_tblspc/*; do
  [ ! -L "$link" ] || ln -s "$(readlink -m "$link")" "$work/own.new/$link" || exit
done
flush_listed find "$work/own.new" ! -type l -print && mv -T "$work/own.new" "$work/own" && flush "$work"
