# Usage: follow.sh DATA_DIRECTORY LSN [stop]
#
# Runs the clone (`$old`) as a standby of the major upgrade's source until it has replayed the LSN, and
# optionally stops it. follow.ts passes postgresql.conf in `$SETTINGS` and a password file line in
# `$PASSWORD`. Exit code 75 allows a retry, and 76 means that the clone is unusable.
. ./server.sh
[ -z "$(read_state position)" ] && [ -e "$old/standby.signal" ] || fail_with_log 76 'the copied data directory is no longer in standby mode'
(umask 077; printf '%s\n' "$PASSWORD" >"$work/password") || exit
unset PASSWORD
if ! pid=$(server_pid "$old") || [ "$(cat "$old/postgresql.conf")" != "$SETTINGS" ]; then
  stop_server "$old"; printf '%s\n' "$SETTINGS" >"$old/postgresql.conf" && start_server "$old_bin" "$old" || exit
fi
await "pg_last_wal_replay_lsn() >= '$1'"
[ -z "$2" ] || stop_server "$old"
