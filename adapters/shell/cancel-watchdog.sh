# Cancels the watchdog named `$1` by removing its deadline file. Exits with 45 if its action is running. A
# watchdog is a detached timer that undoes a temporary change, such as a client pause, if the worker fails.
# With `expire` as `$2`, an armed watchdog fires now instead. Called by watchdog.ts.
. ./lock-watchdog.sh
set_watchdog_dir; deadline_file=$watchdog_dir/$1; lock_watchdog "$deadline_file"
if [ "${2-}" = expire ] && [ -e "$deadline_file" ]; then echo 0 >"$deadline_file"; exit; fi
rm -f "$deadline_file"
# A live timer removes the remaining files itself. `rmdir` fails while other watchdogs use the directory.
if ! timer_is_alive "$deadline_file"; then rm -f "$deadline_file.alive" "$deadline_file.lock"; rmdir "$watchdog_dir" 2>/dev/null || true; fi
