# Cancels the watchdog named `$1` by removing its deadline file. Called by watchdog.ts. The timer process
# removes the remaining files; if it is no longer alive, this script does. lock-watchdog.sh sets `$file` and
# `$dir`, and exits with 45 if the action is currently running.
#
# A watchdog is a detached timer that undoes a temporary change, such as a client pause, if the worker fails.
. ./lock-watchdog.sh
rm -f "$file"
# A live timer keeps `.alive` locked, so clean up only if the lock is free. `rmdir` fails while other
# watchdogs use the directory, which the final `true` ignores.
! flock -n "$file.alive" true || { rm -f "$file.alive" "$file.lock"; rmdir "$dir" 2>/dev/null; }
true
