# Usage: remove-old.sh DATA_DIRECTORY SUFFIX
#
# Deletes the old version's database files during finalization. All other files remain for release.sh. The linked
# directories go first, so that a repeated call can still find them. SUFFIX marks the tablespace directories that a
# rebuild has moved aside.
# shellcheck disable=SC2154
. ./work.sh
. ./database-files.sh
has fenced || fail 'the old data was never fenced'
[ -d "$fenced_dir" ] || exit 0
cd "$fenced_dir" || exit
if server_pid "$fenced_dir" >/dev/null || is_promoted "$fenced_dir"; then
  fail "$fenced_dir is running or was promoted, so it may contain other writes. Stop its server and move the directory away"
fi
remove_wal_files pg_wal
if [ -L pg_wal ] && ! has wal-volume && old_wal=$(readlink -e pg_wal); then
  # The rebuild of the spare needs this path.
  if has exposed || has emptied; then remove_or_list "$old_wal"; else vacate "$old_wal"; fi
fi
for link in pg_tblspc/*; do
  directory=$(readlink -e "$link") || continue
  remove_tablespace_files "$directory" "$from"
  if [ "$directory" != "${directory%".$1"}" ]; then remove_or_list "$directory"; fi
done
remove_data_files "$fenced_dir"
