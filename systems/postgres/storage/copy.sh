# Usage: copy.sh DATA_DIRECTORY CONNINFO SLOT
#
# Takes a verified base backup of the node into its new storage (`$inactive`, see layout.sh), unless one is
# complete. storage.ts runs this as a background job, after log-in.sh has saved the password.
. ./layout.sh
. ../clone/base-backup.sh
[ -n "$pivot" ] && ! is_cut_over || fail 'no new storage is being prepared'
[ -z "$(read_state copied)" ] || exit 0
[ -x "$bin/pg_verifybackup" ] || fail "$bin/pg_verifybackup is not installed"
find "$inactive/" -mindepth 1 -delete && cd "$data" || exit
export PGPASSFILE="$work/password"
base_backup "$bin" "$inactive/" --dbname="$1" --wal-method=stream --slot="$2"
touch "$inactive/rollgate-new" && flush "$inactive/" || exit
write_state copied yes
