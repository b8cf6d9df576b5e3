# Included by the scripts of a major upgrade that run a private server, which clients cannot reach, on the
# clone (`$clone_dir`) or the upgraded data (`$upgraded_dir`). Exit code 75 means that a retry may succeed, and 76 that the
# clone is no longer usable.
. ./work.sh
. ../clone/private-server.sh

exit_retryable=75 exit_clone_unusable=76

# The clone has the source's role and database settings, but not necessarily its libraries.
overrides='-c default_transaction_read_only=off -c statement_timeout=0 -c local_preload_libraries= -c session_preload_libraries='
run_sql() { private_psql "$old_bin" "$overrides" -v ON_ERROR_STOP=1 -U "$(read_state "$role_file")" -d template1 "$@"; }

# `await_sql_condition CONDITION` has a short stall limit, because the automatic retry reconnects to the source's current primary.
await_sql_condition() {
  # Poll until the SQL condition is true, the server exits, or replay stalls for 30 seconds, and set
  # `$wait_outcome`. It is `cannot-stream` if the server log reports missing WAL or matches this pattern, which
  # means that the timelines have diverged or that the recovery target precedes the clone's consistent point.
  await_server "$1" 30 "forked off|server's history|recovery stop point is before"
  if [ "$wait_outcome" = cannot-stream ]; then fail_with_log "$exit_clone_unusable" 'the standby cannot stream from the source'; fi
  if [ "$wait_outcome" = exited ]; then fail_with_log "$exit_retryable" 'the temporary PostgreSQL server exited'; fi
  if [ "$wait_outcome" != met ]; then fail_with_log "$exit_retryable" 'the temporary PostgreSQL server made no progress for 30 s'; fi
}
