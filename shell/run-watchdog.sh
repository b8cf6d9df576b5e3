# The timer process of a watchdog, which arm-watchdog.sh detaches from the connection. It polls the deadline
# file, exits if the file is removed, and runs the action once if the deadline passes.
# Arguments: the deadline file, then the action script and its arguments. The inherited descriptor 8 holds
# the lock on the `.alive` file (see watchdog-files.sh).
#
# The action undoes a temporary change, such as a client pause, if the worker fails. A worker extends the
# deadline by rewriting the file and cancels it by removing the file, both under the `.lock` file.
. ./watchdog-files.sh
file=$1; shift
while :; do
  exec 9>"$file.lock"; flock 9
  [ -e "$file" ] || { rm -f "$file.alive" "$file.lock"; rmdir "${file%/*}" 2>/dev/null; exit; }
  # Leave the loop, still holding the lock, once the deadline (in milliseconds of uptime) has passed.
  ! [ "$(uptime_ms)" -ge "$(cat "$file")" ] || break
  exec 9>&-; sleep 0.2
done
# While the `.runs` marker exists, attempts to arm or cancel this watchdog are rejected.
mv "$file" "$file.runs"; exec 9>&-
action=$1; shift
/bin/sh -c "$action" rollgate "$@" 8>&-
# Clean up under the lock, so that arm-watchdog.sh cannot mistake this process for a waiting timer.
exec 9>"$file.lock"; flock 9
rm -f "$file.runs" "$file.alive" "$file.lock"; rmdir "${file%/*}" 2>/dev/null
