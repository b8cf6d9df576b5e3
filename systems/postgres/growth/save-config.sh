# Usage: save-config.sh DATA_DIRECTORY
#
# Saves a node's configuration files and its WAL and tablespace links in `$work/own` (see work.sh).
# directory.ts runs this before a rebuild, because an operator may delete the previous data to free disk
# space.
. ./work.sh
[ "$config_dir" = "$data" ] && [ -d "$data" ] || exit 0
rm -rf "$work/own" "$work/own.new" && mkdir "$work/own.new" && cd "$data" || exit
find_config_files -exec cp -a --parents -t "$work/own.new" {} + && mkdir "$work/own.new/pg_tblspc" || exit
for link in pg_wal pg_tblspc/*; do
  [ ! -L "$link" ] || ln -s "$(readlink -m "$link")" "$work/own.new/$link" || exit
done
flush_listed find "$work/own.new" ! -type l -print && mv -T "$work/own.new" "$work/own" && flush "$work"
