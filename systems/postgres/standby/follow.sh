# Usage: follow.sh DATA_DIRECTORY LSN [stop]
#
# Runs the clone (`$old`) as a standby of the major upgrade's source until it has replayed the LSN, and
# optionally stops it. follow.ts passes postgresql.conf in `$SETTINGS` and a password file line in
# `$PASSWORD`. Exit code 75 allows a retry, and 76 means that the clone is unusable.
#
# The clone is a base backup on a target host, which is later promoted and upgraded with `pg_upgrade`. It runs
# on the old version's binaries (`$old_bin`), and clients cannot reach it. server.sh consumes DATA_DIRECTORY,
# so `$1` is the LSN. `$work` is the working directory.
. ./server.sh
# The state file `position` is written when a promotion starts, after which the clone cannot resume streaming.
[ -z "$(read_state position)" ] && [ -e "$old/standby.signal" ] || fail_with_log 76 'the copied data directory is no longer in standby mode'
(umask 077; printf '%s\n' "$PASSWORD" >"$work/password") || exit
unset PASSWORD
# Reuse a running server unless its settings have changed, such as after a failover on the source.
if ! pid=$(server_pid "$old") || [ "$(cat "$old/postgresql.conf")" != "$SETTINGS" ]; then
  stop_server "$old"; printf '%s\n' "$SETTINGS" >"$old/postgresql.conf" && start_server "$old_bin" "$old" || exit
fi
# `await` polls the server `$pid` until the SQL condition is true, and exits if replay fails or stalls.
await "pg_last_wal_replay_lsn() >= '$1'"
[ -z "$2" ] || stop_server "$old"
