# Let the copy follow the source until it has replayed `$2`. With `$3` it is stopped then. Its configuration is in `$SETTINGS`, and
# its line of a password file in `$PASSWORD`.
. ./server.sh
[ -z "$(read_state position)" ] && [ -e "$old/standby.signal" ] || fail_with_log 76 'the copied data directory is no longer in standby mode'
(umask 077; printf '%s\n' "$PASSWORD" >"$work/password") || exit
unset PASSWORD
if ! pid=$(server_pid "$old") || [ "$(cat "$old/postgresql.conf")" != "$SETTINGS" ]; then
  stop_server "$old"; printf '%s\n' "$SETTINGS" >"$old/postgresql.conf" && start_server "$former" "$old" || exit
fi
await "pg_last_wal_replay_lsn() >= '$1'"
[ -z "$2" ] || stop_server "$old"
