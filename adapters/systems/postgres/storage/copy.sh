# Usage: copy.sh DATA_DIRECTORY CONNINFO SLOT
#
# Takes a verified base backup of a node, unless one is complete. The backup is the new storage, which replaces
# the data directory at a later cutover. log-in.sh has saved the password.
data_dir=$1 conninfo=$2 slot=$3
. ./layout.sh
. ../clone/base-backup.sh
# After the cutover, `$inactive_copy` is the old storage and must be kept.
if ! is_change_started || is_cut_over; then fail 'no new storage is being prepared'; fi
if has_state "$backup_complete_file"; then exit 0; fi
# Remove a partial backup. Relative certificate paths in CONNINFO refer to the data directory.
keep_inactive_files new
find "$inactive_copy/" -xdev -mindepth 1 -delete && cd "$data_dir" || exit
export PGPASSFILE="$work_dir/password"
base_backup "$bin_dir" "$inactive_copy/" --dbname="$conninfo" --wal-method=stream --slot="$slot"
# This marker moves with the copy, so later scripts can tell which storage is active.
touch "$inactive_copy/rollgate-new" && flush "$inactive_copy/" || exit
write_state "$backup_complete_file" yes
