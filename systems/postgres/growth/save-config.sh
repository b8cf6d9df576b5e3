# Usage: save-config.sh DATA_DIRECTORY
#
# Saves a node's configuration files and its WAL and tablespace links in `$work/own` (see work.sh).
# directory.ts runs this before a rebuild, because an operator may delete the previous data to free disk
# space.
#
# A rebuild replaces a replica's data directory (`$data`) with a new base backup, into which these files are
# restored. `$work` is a working directory next to `$data`.
. ./work.sh
# Exit if there is nothing to save. `$config_dir` differs from `$data` if an earlier attempt has saved the
# files and the data has since been moved aside.
[ "$config_dir" = "$data" ] && [ -d "$data" ] || exit 0
rm -rf "$work/own" "$work/own.new" && mkdir "$work/own.new" && cd "$data" || exit
find_config_files -exec cp -a --parents -t "$work/own.new" {} + && mkdir "$work/own.new/pg_tblspc" || exit
# Recreate each link with an absolute target, so that the rebuilt node keeps its WAL and tablespace paths.
for link in pg_wal pg_tblspc/*; do
  [ ! -L "$link" ] || ln -s "$(readlink -m "$link")" "$work/own.new/$link" || exit
done
# Flush to disk and then rename, so that `own` is never incomplete.
flush_listed find "$work/own.new" ! -type l -print && mv -T "$work/own.new" "$work/own" && flush "$work"
