# Let the copy, which is stopped and before the position `$2`, replay exactly what was committed before that, and end its recovery.
# `$FORGET`, for psql, removes what it has of ours. https://www.postgresql.org/docs/18/runtime-config-wal.html#RUNTIME-CONFIG-WAL-RECOVERY-TARGET
. ./server.sh
[ -n "$(read_state position)" ] || { ! server_pid "$old" >/dev/null && write_state position "$1"; }
[ "$(read_state position)" = "$1" ] || fail_with_log 76 "the standby was not prepared for promotion at LSN $1"
[ -z "$(read_state promoted)" ] || exit 0
# By default the transaction that commits at the position is replayed too, and the slot would send it again.
pid=$(server_pid "$old") || start_server "$former" "$old" --recovery_target_lsn="$1" --recovery_target_inclusive=false --recovery_target_action=promote
await 'NOT pg_is_in_recovery()'
timeline=$(run_sql -c 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)') || exit 75
left=$(grep -s . "$old/pg_wal/$timeline.history" | tail -n 1 | cut -f 2)
[ "$left" = "$1" ] || { stop_server "$old"; fail_with_log 76 "the standby was promoted at LSN ${left:-(unknown)} instead of $1"; }
printf '%s\n' "$FORGET" | run_sql >/dev/null || exit
stop_server "$old"; write_state promoted yes
