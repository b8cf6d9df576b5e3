# Arms a watchdog, or resets its deadline if it is already armed. Called by watchdog.ts.
# Arguments: the name, the delay in milliseconds, the text of run-watchdog.sh, then the action script and its
# arguments. lock-watchdog.sh consumes the name and sets `$file`.
# Exits with 45 if the action is currently running, and with 1 on failure.
#
# A watchdog is a detached timer process that runs an action, such as resuming paused clients, unless a worker
# cancels it in time. The timer polls `$file`, which holds the deadline in milliseconds of uptime.
. ./lock-watchdog.sh
. ./lasts.sh
echo $(($(uptime_ms) + $1)) >"$file.new" && mv "$file.new" "$file" || exit 1
timer_script=$2; shift 2
# If a timer process already holds this lock, it picks up the new deadline.
exec 8>"$file.alive"; flock -n 8 || exit 0
# `lasts` succeeds if a background process would survive the end of this login session.
lasts || {
  rm -f "$file" "$file.alive"
  echo 'the watchdog process would be killed at SSH logout (set KillUserProcesses=no in logind.conf on this host)' >&2; exit 1
}
# The timer inherits descriptor 8, whose lock shows that it is alive, but not 9, the lock on the state files.
# The word `rollgate` only fills `$0`.
setsid /bin/sh -c "$timer_script" rollgate "$file" "$@" 9>&- </dev/null >/dev/null 2>&1 &
