# Usage: copy.sh DATA_DIRECTORY CONNINFO SLOT
#
# Takes a verified base backup of the node into its new storage (`$inactive`, see layout.sh), unless one is
# complete. storage.ts runs this as a background job, after log-in.sh has saved the password.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). layout.sh consumes DATA_DIRECTORY
# (`$data`), so `$1` is CONNINFO. `read_state` and `write_state` access one durable file per name in the
# working directory `$work`.
. ./layout.sh
. ../clone/base-backup.sh
# `$pivot` is set once a change has started. After the cutover, `$inactive` is the old storage and must be
# kept.
[ -n "$pivot" ] && ! is_cut_over || fail 'no new storage is being prepared'
[ -z "$(read_state copied)" ] || exit 0
[ -x "$bin/pg_verifybackup" ] || fail "$bin/pg_verifybackup is not installed"
# Remove a partial backup. Relative certificate paths in CONNINFO refer to the data directory.
find "$inactive/" -mindepth 1 -delete && cd "$data" || exit
export PGPASSFILE="$work/password"
base_backup "$bin" "$inactive/" --dbname="$1" --wal-method=stream --slot="$2"
# This marker moves with the copy, so later scripts can tell which storage is active.
touch "$inactive/rollgate-new" && flush "$inactive/" || exit
write_state copied yes
