# Usage: promote.sh DATA_DIRECTORY LSN
#
# Promotes the clone (`$clone_dir`) of a major upgrade exactly at the LSN where the source's logical slot starts.
# The clone must have been stopped before that LSN. upgrade.ts passes a psql script in `$CLEANUP_SQL`, which
# runs after the promotion. Exit code 75 allows a retry, and 76 means that the clone is unusable.
# https://www.postgresql.org/docs/18/runtime-config-wal.html#RUNTIME-CONFIG-WAL-RECOVERY-TARGET
#
# The clone is a physical standby of the source. After `pg_upgrade`, it receives the later changes through
# that slot, so any other LSN would lose or repeat transactions.
data_dir=$1 slot_lsn=$2
. ./server.sh
# Record the LSN once, and only if the standby is stopped. A running one may have replayed past it.
if ! has_state "$promotion_lsn_file" && ! server_pid "$clone_dir" >/dev/null; then write_state "$promotion_lsn_file" "$slot_lsn"; fi
[ "$(read_state "$promotion_lsn_file")" = "$slot_lsn" ] || fail_with_log "$exit_clone_unusable" "the standby was not prepared for promotion at LSN $slot_lsn"
if has_state "$promoted_file"; then exit 0; fi
# An inclusive target would replay a commit at the LSN, which the logical slot would then send again.
postmaster_pid=$(server_pid "$clone_dir") || start_server "$old_bin" "$clone_dir" --recovery_target_lsn="$slot_lsn" --recovery_target_inclusive=false --recovery_target_action=promote
await_sql_condition 'NOT pg_is_in_recovery()'
# The last line of the new timeline's history file has the LSN at which the promotion actually occurred.
timeline=$(run_sql -c 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)') || exit "$exit_retryable"
promoted_at=$(grep -s . "$clone_dir/pg_wal/$timeline.history" | tail -n 1 | cut -f 2)
[ "$promoted_at" = "$slot_lsn" ] || { stop_server "$clone_dir"; fail_with_log "$exit_clone_unusable" "the standby was promoted at LSN ${promoted_at:-(unknown)} instead of $slot_lsn"; }
printf '%s\n' "$CLEANUP_SQL" | run_sql >/dev/null || exit
stop_server "$clone_dir"; write_state "$promoted_file" yes
