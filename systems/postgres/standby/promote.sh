# Usage: promote.sh DATA_DIRECTORY LSN
#
# Promotes the clone (`$old`) of a major upgrade exactly at the LSN where the source's logical slot starts.
# The clone must have been stopped before that LSN. upgrade.ts passes a psql script in `$CLEANUP_SQL`, which
# runs after the promotion. Exit code 75 allows a retry, and 76 means that the clone is unusable.
# https://www.postgresql.org/docs/18/runtime-config-wal.html#RUNTIME-CONFIG-WAL-RECOVERY-TARGET
#
# The clone is a physical standby of the source. After `pg_upgrade`, it receives the later changes through
# that slot, so any other LSN would lose or repeat transactions. server.sh consumes DATA_DIRECTORY, so `$1` is
# the LSN. `read_state` and `write_state` access one durable file per name in the working directory `$work`.
. ./server.sh
# Record the LSN once, and only if the standby is stopped. A running one may have replayed past it.
[ -n "$(read_state position)" ] || { ! server_pid "$old" >/dev/null && write_state position "$1"; }
[ "$(read_state position)" = "$1" ] || fail_with_log 76 "the standby was not prepared for promotion at LSN $1"
# Exit if an earlier attempt completed the promotion.
[ -z "$(read_state promoted)" ] || exit 0
# An inclusive target would replay a commit at the LSN, which the logical slot would then send again.
pid=$(server_pid "$old") || start_server "$old_bin" "$old" --recovery_target_lsn="$1" --recovery_target_inclusive=false --recovery_target_action=promote
await 'NOT pg_is_in_recovery()'
# The last line of the new timeline's history file has the LSN at which the promotion actually occurred.
timeline=$(run_sql -c 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)') || exit 75
promoted_at=$(grep -s . "$old/pg_wal/$timeline.history" | tail -n 1 | cut -f 2)
[ "$promoted_at" = "$1" ] || { stop_server "$old"; fail_with_log 76 "the standby was promoted at LSN ${promoted_at:-(unknown)} instead of $1"; }
printf '%s\n' "$CLEANUP_SQL" | run_sql >/dev/null || exit
stop_server "$old"; write_state promoted yes
