# Usage: install-copy.sh DATA_DIRECTORY <postgresql.auto.conf
#
# Restores a joining node's saved configuration into its complete base backup, moves the staged WAL and
# tablespace directories into place, and atomically renames the backup to the data directory. directory.ts
# runs this script, and work.sh describes `$work`.
. ./work.sh
[ -e "$work/whole" ] && cd "$work/copy" || { echo "$work does not contain a complete base backup" >&2; exit 1; }
# A base backup that an older release took still contains the first two files.
rm -f backup_manifest recovery.signal rollgate.resume rollgate-old rollgate-new || exit
# If the node has its own postgresql.conf, its include directories must not contain the primary's files.
[ ! -e "$work/own/postgresql.conf" ] || find_config_files -path './*/*.conf' -exec rm {} + || exit
[ ! -d "$work/own" ] || (cd "$work/own" && find_config_files -exec cp -a --parents --remove-destination -t "$work/copy" {} +) || exit
cat >postgresql.auto.conf && chmod --reference=PG_VERSION postgresql.auto.conf standby.signal || exit
for link in pg_wal pg_tblspc/*; do
  staged=$(readlink "$link"); directory=${staged%.rollgate-growth}
  [ "$directory" != "$staged" ] || continue
  { [ ! -e "$staged" ] || mv -T "$staged" "$directory"; } && flush "${directory%/*}/" && ln -sfn "$directory" "$link" || exit
done
flush_listed find_config_files -type f -print && flush standby.signal pg_tblspc . && mv -T "$work/copy" "$data" && flush "${data%/*}/"
