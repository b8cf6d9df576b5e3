# PgBouncer does not record who paused an entry. rollgate arms a watchdog before each of its own pauses, and cancels
# it only after the clients have resumed, so any other pause is an operator's.
. ../../shell/watchdog-files.sh

# `may_have_paused WATCHDOG_NAME` succeeds while a watchdog of the cluster is armed or running. It ignores the hash of
# the settings at the end of the name, which a worker of another release can compute differently.
may_have_paused() {
  is_armed "$1" || find "$watchdog_dir" -name "${1%-*}-????????" -o -name "${1%-*}-????????.runs" 2>/dev/null | grep -q .
}
