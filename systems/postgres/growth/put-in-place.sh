# Make a whole copy the data directory, by one rename. Its postgresql.auto.conf comes on the input.
. ./work.sh
[ -e "$work/whole" ] && cd "$work/copy" || { echo "$work does not contain a complete base backup" >&2; exit 1; }
# A base backup that an older release took still contains the first two files.
rm -f backup_manifest recovery.signal rollgate.resume rollgate-old rollgate-new || exit
# A directory that it includes must not bring settings of the primary along.
[ ! -e "$work/own/postgresql.conf" ] || configuration -path './*/*.conf' -exec rm {} + || exit
[ ! -d "$work/own" ] || (cd "$work/own" && configuration -exec cp -a --parents --remove-destination -t "$work/copy" {} +) || exit
cat >postgresql.auto.conf && chmod --reference=PG_VERSION postgresql.auto.conf standby.signal || exit
for link in pg_wal pg_tblspc/*; do
  staged=$(readlink "$link"); place=${staged%.rollgate-growth}
  [ "$place" != "$staged" ] || continue
  { [ ! -e "$staged" ] || mv -T "$staged" "$place"; } && flush "${place%/*}/" && ln -sfn "$place" "$link" || exit
done
flush_listed configuration -type f -print && flush standby.signal pg_tblspc . && mv -T "$work/copy" "$data" && flush "${data%/*}/"
