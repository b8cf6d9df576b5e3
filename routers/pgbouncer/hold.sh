# Pauses the clients of the write entries. Called by router.ts. console.sh describes the shared variables.
# Arguments, after the common ones: the seconds to wait for running transactions, and the name of the
# watchdog that resumes the clients if no worker does.
# Exits with 75 on a timeout, with 76 if the entries could not be redirected later, and with 1 on other
# failures, such as an expired watchdog. A failed pause is undone.
#
# The pause precedes a switchover, so that clients wait instead of failing. `$writes` has the [databases]
# entries that follow the primary, and `$sockets` has one directory for each PgBouncer process. `refresh` sets
# `$names` (all entries to pause), `$table` (a line for each of them in each process) and `$snapshot`, whose
# pool lines are `pool DATABASE USER MODE idle|busy free|used`, for clients and server connections
# respectively.
. ./redirect.sh
. ../../shell/watchdog-files.sh
within=$1 watchdog=$2
refresh; require_all_reached
# Check that the configuration files can be edited before any client has to wait.
reason=$(check_redirect | format_reasons); [ -z "$reason" ] || { echo "$reason" >&2; exit 76; }
# `has_active_pool session|transaction` succeeds if such a pool of `$names` has server connections in use.
has_active_pool() {
  echo "$snapshot" | awk -v names=" $names " -v mode="$1" '
    $1 == "pool" && index(names, " " $2 " ") && $6 == "used" && ($4 == "session") == (mode == "session") { found = 1 }
    END { exit !found }
  '
}
# A client of a session pool keeps its server connection, and PAUSE does not return while any paused entry
# has such a client (`per_loop_maint` in PgBouncer's `src/janitor.c`). In that case, poll for the transaction
# pools only. The sessions end when the primary stops, and their clients are paused when they reconnect.
pids='' has_sessions='' busy="$writes $(echo "$snapshot" | awk '$1 == "pool" && $5 == "busy" { print $2 }' | tr '\n' ' ')"
! has_active_pool session || has_sessions=1 busy=$names
pause() {
  socket=$1; shift
  timeout "$within" "$psql" -Xq "host=$socket port=$port user=$admin dbname=pgbouncer connect_timeout=2" "$@" >/dev/null &
  pids="$pids $!"
}
for socket in $sockets; do
  # Busy entries are paused concurrently. Idle entries pause immediately, so they share one connection.
  set --; for db in $names; do if has "$busy" "$db"; then pause "$socket" -c "PAUSE \"$db\""; else set -- "$@" -c "PAUSE \"$db\""; fi; done
  [ $# = 0 ] || pause "$socket" "$@"
done
# `$failed` becomes 124, the exit code of timeout(1), if the transactions do not finish in time.
# `holding` makes `refresh` also find paused entries of the fallback `*` that PgBouncer does not list.
failed=0 holding=1
if [ -n "$has_sessions" ]; then
  end=$(awk -v from="$(uptime_ms)" -v within="$within" 'BEGIN { printf "%d", from + within * 1000 }')
  # Wait until every entry is paused and no transaction is running, then end the blocked psql calls.
  while sleep 0.02; refresh; [ "$(paused | wc -l)" -lt "$(echo "$table" | wc -l)" ] || has_active_pool transaction; do
    [ "$(uptime_ms)" -lt "$end" ] || { failed=124; break; }
  done
  # shellcheck disable=SC2086 # Word splitting is intended.
  kill $pids 2>/dev/null
else for pid in $pids; do wait "$pid" || failed=$?; done; fi
if [ "$failed" = 0 ]; then
  # Keep the pause only if the watchdog is still armed. Otherwise, a worker crash would leave clients paused.
  ! is_armed "$watchdog" || exit 0
  echo 'the client pause was canceled because the watchdog timer that limits it had already expired' >&2
fi
# A pause outlives the console connection that requested it, so undo it explicitly.
resume_clients; restore_login_retry; require_all_reached
[ "$failed" != 124 ] || exit 75; exit 1
