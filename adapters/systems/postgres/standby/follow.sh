# Usage: follow.sh DATA_DIRECTORY LSN [stop]
#
# Runs the clone (`$clone_dir`) as a standby of the major upgrade's source until it has replayed the LSN, and
# optionally stops it. follow.ts passes postgresql.conf in `$SETTINGS` and a password file line in
# `$PASSWORD`. Exit code 75 allows a retry, and 76 means that the clone is unusable.
data_dir=$1 target_lsn=$2 stop_afterward=${3-}
. ./server.sh
# Once a promotion has started, the clone cannot resume streaming.
if has_state "$promotion_lsn_file" || [ ! -e "$clone_dir/standby.signal" ]; then fail_with_log "$exit_clone_unusable" 'the copied data directory is no longer in standby mode'; fi
(umask 077; printf '%s\n' "$PASSWORD" >"$work_dir/password") || exit
unset PASSWORD
# Reuse a running server unless its settings have changed, such as after a failover on the source.
if ! postmaster_pid=$(server_pid "$clone_dir") || [ "$(cat "$clone_dir/postgresql.conf")" != "$SETTINGS" ]; then
  stop_server "$clone_dir"; printf '%s\n' "$SETTINGS" >"$clone_dir/postgresql.conf" && start_server "$old_bin" "$clone_dir" || exit
fi
await_sql_condition "pg_last_wal_replay_lsn() >= '$target_lsn'"
if [ -n "$stop_afterward" ]; then stop_server "$clone_dir"; fi
