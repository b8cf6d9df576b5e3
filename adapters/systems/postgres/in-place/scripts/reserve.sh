# Usage: reserve.sh DATA_DIRECTORY
#
# Stores the inputs of the upgrade, which prepare.ts passes in the environment. Every path that later scripts may
# delete must be unused, which proves that its contents belong to the upgrade.
# shellcheck disable=SC2154
(umask 077; directory=$(readlink -m "$1").rollgate-upgrade; mkdir -p "$directory/state") || exit
eval "$VARIABLES"
. ./work.sh
lock_state
if has record; then exit 0; fi
new_wal=''
if [ -L "$old_data/pg_wal" ]; then
  old_wal=$(readlink -m "$old_data/pg_wal"); new_wal=${old_wal%"_$from"}_$to
  # If the directory cannot be renamed, the new WAL goes into a subdirectory, which the old version ignores.
  if mountpoint -q "$old_wal" || [ ! -w "${old_wal%/*}/" ]; then new_wal=$old_wal/wal_$to; record wal-volume "$old_wal"; fi
fi
for path in "$fenced_dir" "$build_dir" ${new_wal:+"$new_wal"} "$old_data"/pg_tblspc/*/"PG_${to}_"*; do
  if [ -e "$path" ]; then rm -r "$work_dir"; fail "$path already exists"; fi
done
if [ -n "$new_wal" ]; then record new-wal "$new_wal"; fi
write_state "$work_dir/old.conf" "${OLD_SETTINGS:-}"; write_state "$work_dir/new.conf" "${NEW_SETTINGS:-}"
write_state "$work_dir/hba.conf" 'local all all trust'; write_state "$work_dir/variables" "$VARIABLES"
flush "${work_dir%/*}/" && record record "$RECORD"
