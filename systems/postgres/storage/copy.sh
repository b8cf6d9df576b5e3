# The base backup of the node, into the new place. `$2` the connection, `$3` the slot.
. ./places.sh
. ../clone/base-backup.sh
[ -n "$pivot" ] && ! is_cut_over || fail 'no new storage is being prepared'
[ -z "$(read_state copied)" ] || exit 0
[ -x "$bin/pg_verifybackup" ] || fail "$bin/pg_verifybackup is not installed"
find "$other/" -mindepth 1 -delete && cd "$data" || exit
export PGPASSFILE="$work/password"
base_backup "$bin" "$other/" --dbname="$1" --wal-method=stream --slot="$2"
touch "$other/rollgate-new" && flush "$other/" || exit
write_state copied yes
