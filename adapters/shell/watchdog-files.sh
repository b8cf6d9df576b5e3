# Helpers for scripts that use watchdogs (see watchdog.ts). `set_watchdog_dir` sets `$watchdog_dir`, with:
# - NAME: the deadline, as a value of `uptime_ms`. The file exists while the watchdog is armed.
# - NAME.lock: the lock that serializes changes to these files.
# - NAME.alive: a file that the timer process keeps locked until it exits.
# - NAME.runs: a marker that exists while the action runs.

set_watchdog_dir() {
  uid=$(id -u); account=$(getent passwd "$uid")
  # The home directory is the field before the last.
  home=${account%:*}; home=${home##*:}; [ -w "$home" ] || home=/var/tmp
  watchdog_dir=$home/.rollgate-$uid
}
# /proc/uptime has two decimals, so 12.34 becomes 12340. Changes to the system clock do not affect it.
uptime_ms() { read -r up _ </proc/uptime; echo "${up%.*}${up#*.}0"; }
# `is_armed NAME` guards a change that only the watchdog would undo. A script from a suspended worker can
# arrive after the watchdog has fired.
is_armed() { [ -n "${watchdog_dir-}" ] || set_watchdog_dir; [ -e "$watchdog_dir/$1" ]; }
