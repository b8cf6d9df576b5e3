# Pauses the clients of `read_entries` before all nodes stop. The watchdog runs resume-reads.sh to end the pause.
# Arguments 1 to 8 are the settings in common.sh.
read_entries=$9 timeout_seconds=${10} watchdog_name=${11}
. ./console.sh
. ../../shell/watchdog-files.sh

# A pause outlives its console connection, so a slow query does not prevent it. That query fails when its node stops.
send_to_all() {
  for socket in $SOCKET_DIRS; do
    for entry in $read_entries; do timeout "$timeout_seconds" "$PSQL" -Xq "host=$socket $CONSOLE_CONNINFO" -c "$1 \"$entry\"" >/dev/null & done
  done
  wait
}

send_to_all PAUSE
# If the watchdog has already fired, it may have finished before the pause.
is_armed "$watchdog_name" || send_to_all RESUME
