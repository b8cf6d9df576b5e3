# The timer process of a watchdog, which arm-watchdog.sh detaches from the connection. It polls the deadline
# file, exits if the file is removed, and runs the action once if the deadline passes.
# Arguments: the deadline file, then the action script and its arguments. The inherited descriptor 8 holds
# the lock on the `.alive` file (see watchdog-files.sh).
#
# The action undoes a temporary change, such as a client pause, if the worker fails. A worker extends the
# deadline by rewriting the file and cancels it by removing the file, both under the `.lock` file.
. ./watchdog-files.sh
deadline_file=$1 lock_file=$1.lock timer_alive_lock=$1.alive action_running_marker=$1.runs action=$2; shift 2
while :; do
  exec 9>"$lock_file"; flock 9
  if [ ! -e "$deadline_file" ]; then rm -f "$timer_alive_lock" "$lock_file"; rmdir "${deadline_file%/*}" 2>/dev/null; exit; fi
  # Leave the loop, still holding the lock, once the deadline (in milliseconds of uptime) has passed.
  if [ "$(uptime_ms)" -ge "$(cat "$deadline_file")" ]; then break; fi
  exec 9>&-; sleep 0.2
done
# While this marker exists, attempts to arm or cancel this watchdog are rejected.
mv "$deadline_file" "$action_running_marker"; exec 9>&-
/bin/sh -c "$action" rollgate "$@" 8>&-
# Clean up under the lock, so that arm-watchdog.sh cannot mistake this process for a waiting timer.
exec 9>"$lock_file"; flock 9
rm -f "$action_running_marker" "$timer_alive_lock" "$lock_file"; rmdir "${deadline_file%/*}" 2>/dev/null
