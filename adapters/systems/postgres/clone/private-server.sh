# A private server runs on a clone, outside the node's service. It listens only on a Unix socket in the working directory `$work_dir`,
# which only the PostgreSQL system user can enter. The including script provides data-directory.sh, and a function `run_sql` that
# calls `private_psql`.

# A socket path is limited to 107 bytes, so the server and its clients reach `$work_dir` through file descriptor 7.
socket=/proc/self/fd/7

# `start_server BINDIR DIRECTORY OPTION...` sets `$postmaster_pid` and does not wait. The server outlives the job, so it gets its own session
# and must not inherit the job's lock (file descriptor 8). If `$isolated` is set, the server has no network.
start_server() {
  bindir=$1 directory=$2; shift 2
  # Truncate the server log first, or `await_server` could find an error of the previous server.
  : >"${work_dir:?}/log"
  PGPASSFILE=$work_dir/password setsid ${isolated:+unshare --user --net} "$bindir/postgres" -D "$directory" --listen_addresses= --port=5432 --unix_socket_directories="$socket" "$@" \
    </dev/null >"$work_dir/log" 2>&1 7<"$work_dir" 8>&- &
  postmaster_pid=$!
}

# `stop_server DIRECTORY [SIGNAL]` waits until the server has exited. The default is a fast shutdown.
stop_server() {
  postmaster_pid=$(server_pid "$1") || return 0
  kill -s "${2:-INT}" "$postmaster_pid"
  while runs_in "$1" "$postmaster_pid"; do sleep 0.05; done
}

# `private_psql BINDIR PGOPTIONS ARGUMENT...` runs psql on the private server.
private_psql() {
  bindir=$1 options=$2; shift 2
  PGCLIENTENCODING=UTF8 PGOPTIONS="-c search_path=pg_catalog $options" "$bindir/psql" -XwAtq -h "$socket" -p 5432 "$@" 7<"$work_dir"
}

# `fail_with_log EXIT_CODE MESSAGE` appends the latest errors from the server log to the message.
fail_with_log() { echo "$2: $(grep -E 'FATAL|PANIC|forked' "$work_dir/log" | tail -n 3) (see $work_dir/log)" >&2; exit "$1"; }

# Until the server accepts connections, only the title of its startup process shows the progress of recovery.
recovering_segment() { tr ' ' '\n' <"/proc/$1/task/$1/children" | while read -r child; do grep -aso 'recovering [0-9A-F]*' "/proc/$child/cmdline"; done; }

# `await_server CONDITION STALL_SECONDS [PATTERN]` waits until an SQL condition is true on the server `$postmaster_pid`. It sets `$last_row` to the
# last result, `condition|in recovery|replay LSN`, and `$wait_outcome` to one of these values:
#   met            The condition is true.
#   cannot-stream  The server log reports missing WAL, or matches PATTERN.
#   exited         The server has exited.
#   stalled        Recovery has made no progress for STALL_SECONDS. There is no limit on the total time.
# shellcheck disable=SC2034
await_server() {
  condition=$1 stall_seconds=$2 fatal_messages="already been removed|can no longer access${3:+|$3}"
  last_progress='' last_progress_at=$(date +%s) wait_outcome=met
  until last_row=$(run_sql -c "SELECT $condition, pg_is_in_recovery(), pg_last_wal_replay_lsn()" 2>&1 | tail -n 1); [ "${last_row%%|*}" = t ]; do
    if grep -qE "$fatal_messages" "$work_dir/log"; then wait_outcome=cannot-stream; return; fi
    if [ ! -e "/proc/$postmaster_pid/cwd" ]; then wait_outcome=exited; return; fi
    progress=$last_row$(recovering_segment "$postmaster_pid")
    if [ "$progress" != "$last_progress" ]; then last_progress=$progress last_progress_at=$(date +%s); fi
    if [ $(($(date +%s) - last_progress_at)) -ge "$stall_seconds" ]; then wait_outcome=stalled; return; fi
    sleep 0.1
  done
}
