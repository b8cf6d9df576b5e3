# Usage: install-copy.sh DATA_DIRECTORY <postgresql.auto.conf
#
# Makes a base backup the data directory (`$data`) of a new or rebuilt replica, for directory.ts. For /pg with
# its WAL in /wal, `$work` is /pg.rollgate-growth:
#
#   $work/copy            The backup, which is renamed to /pg. It is complete if $work/whole exists.
#   $work/copy/pg_wal     A link to /wal.rollgate-growth, which is renamed to /wal. Tablespaces are similar.
#   $work/own             Only in a rebuild: the node's previous configuration files.
#
# `find_config_files` runs `find` on the configuration files in the current directory, and `flush` and
# `flush_listed` call fsync.
. ./work.sh
[ -e "$work/whole" ] && cd "$work/copy" || { echo "$work does not contain a complete base backup" >&2; exit 1; }
# A base backup that an older release took still contains the first two files. The others are markers of a
# switchover or storage change on the primary, and do not apply to this node.
rm -f backup_manifest recovery.signal rollgate.resume rollgate-old rollgate-new || exit
# If the node has its own postgresql.conf, its include directories must not contain the primary's files.
[ ! -e "$work/own/postgresql.conf" ] || find_config_files -path './*/*.conf' -exec rm {} + || exit
# If configuration files were saved, they replace the primary's.
[ ! -d "$work/own" ] || (cd "$work/own" && find_config_files -exec cp -a --parents --remove-destination -t "$work/copy" {} +) || exit
cat >postgresql.auto.conf && chmod --reference=PG_VERSION postgresql.auto.conf standby.signal || exit
# Linked WAL and tablespace directories were staged at `<path>.rollgate-growth`. Rename each one and update
# its link. A link without the suffix is done, and a missing directory was renamed by an interrupted attempt.
for link in pg_wal pg_tblspc/*; do
  staged=$(readlink "$link"); directory=${staged%.rollgate-growth}
  [ "$directory" != "$staged" ] || continue
  { [ ! -e "$staged" ] || mv -T "$staged" "$directory"; } && flush "${directory%/*}/" && ln -sfn "$directory" "$link" || exit
done
# Rename last, so that the node's service can never start on a partial copy.
flush_listed find_config_files -type f -print && flush standby.signal pg_tblspc . && mv -T "$work/copy" "$data" && flush "${data%/*}/"
