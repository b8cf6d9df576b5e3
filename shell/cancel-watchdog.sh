# Cancels the watchdog named `$1` by removing its deadline file. Called by watchdog.ts. The timer process
# removes the remaining files; if it is no longer alive, this script does. lock-watchdog.sh sets `$file` and
# `$dir`, and exits with 45 if the action is currently running.
. ./lock-watchdog.sh
rm -f "$file"
! flock -n "$file.alive" true || { rm -f "$file.alive" "$file.lock"; rmdir "$dir" 2>/dev/null; }
true
