# Usage: remove-old.sh DATA_DIRECTORY SUFFIX
#
# Deletes the old version's data during finalization, and the files that were copied to the new version. Other files,
# such as server logs and backups, remain. The linked directories go first, so that a repeated call can still find
# them. SUFFIX marks the tablespace directories that a rebuild has moved aside.
# shellcheck disable=SC2154
. ./work.sh
has fenced || fail 'the old data was never fenced'
[ -d "$fenced_dir" ] || exit 0
cd "$fenced_dir" || exit
if server_pid "$fenced_dir" >/dev/null || { [ "$role" = replica ] && [ -e global/pg_control ] && [ ! -e standby.signal ]; }; then
  fail "$fenced_dir is running or was promoted, so it may contain other writes. Stop its server and move the directory away"
fi
if old_wal=$(readlink -e pg_wal); then
  find "$old_wal" -mindepth 1 -maxdepth 1 -regextype posix-extended \
    -regex '.*/([0-9A-F]{8,24}(\.[^/]*)?|archive_status|summaries|RECOVERY[A-Z]+|xlogtemp\.[0-9]+)' -exec rm -rf {} + || exit
  has wal-volume || rmdir --ignore-fail-on-non-empty "$old_wal" || exit
fi
for link in pg_tblspc/*; do
  directory=$(readlink -e "$link") || continue
  rm -rf "$directory/PG_${from}_"* || exit
  if [ "$directory" != "${directory%".$1"}" ]; then rmdir --ignore-fail-on-non-empty "$directory" || exit; fi
done
if [ -L pg_wal ]; then rm pg_wal || exit; fi
rm -rf global base pg_commit_ts pg_dynshmem pg_logical pg_multixact pg_notify pg_replslot pg_serial pg_snapshots pg_stat pg_stat_tmp \
  pg_subtrans pg_tblspc pg_twophase pg_xact PG_VERSION postmaster.opts postmaster.pid standby.signal backup_label.old backup_manifest \
  tablespace_map.old current_logfiles autoprewarm.blocks || exit
find "$work_dir/config" ! -type d -printf './%P\0' | xargs -0 rm -f || exit
# A rebuild reuses the WAL directory, so the link to it must not reappear after a power loss.
flush . && cd / && find "$fenced_dir" -type d -empty -delete
