# Included by the scripts of a storage change that control the shadow. The shadow is a private standby on the
# inactive storage (`$inactive`, see layout.sh), which streams from the node. shadow.ts provides its options.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). `$data` is the copy that the node
# uses. `read_state` and `write_state` access one durable file per name in the working directory `$work`.
# `copied` marks a complete base backup, and `configuration` has the path of the node's postgresql.conf.
. ./layout.sh
. ../clone/private-server.sh

run_sql() { private_psql "$bin" '' "$@"; }
shadow_failed() { fail_with_log 1 "the temporary standby on $inactive $1"; }

# `start_shadow OPTION...` restarts a running shadow only if its options differ. They always differ if release 7f9897c1 started it,
# which placed the socket in the data directory.
start_shadow() {
  [ -n "$(read_state copied)" ] && [ -e "$inactive/standby.signal" ] || fail "$inactive is not a complete copy of a replica"
  if pid=$(server_pid "$inactive") && [ "$(read_state settings)" = "$*" ]; then return; fi
  # `trust` is safe, because the shadow listens only on a socket that other users cannot reach.
  stop_server "$inactive"; write_state settings "$*"; write_state hba 'local all all trust'; write_state ident ''
  # Replication slots from the time when this storage was active would retain WAL indefinitely.
  find "$inactive/pg_replslot" -mindepth 1 -delete && find "$data/pg_wal/" -name '*.history' -exec cp -p -t "$inactive/pg_wal" {} + || exit
  start_server "$bin" "$(readlink -f "$inactive")" --data_directory="$(readlink -f "$inactive")" --config_file="$(read_state configuration)" "$@" \
    --hba_file="$work/hba" --ident_file="$work/ident" --external_pid_file="$work/pid"
}

# `await_lsn LSN` sets `$replayed` to the LSN that replay has reached. The stall limit is long, because a failure needs an operator.
await_lsn() {
  # This polls the condition, and sets `$outcome` and `$row`, which is `condition|in recovery|replay LSN`.
  await_server "pg_last_wal_replay_lsn() >= '$1' OR NOT pg_is_in_recovery()" 300
  replayed=${row##*|}
  [ "$outcome" != cannot-stream ] || shadow_failed 'needs WAL that the node has already removed'
  [ "$outcome" != exited ] || shadow_failed 'exited'
  [ "$outcome" = met ] || shadow_failed "made no progress toward LSN $1 for five minutes (currently at $replayed)"
  [ "$row" = "t|t|$replayed" ] || { stop_server "$inactive"; shadow_failed 'unexpectedly left recovery'; }
}
await_exact_lsn() { await_lsn "$1"; [ "$replayed" = "$1" ] || fail "$inactive is at LSN $replayed, past the expected LSN $1"; }
