# Replaces the server connections of the entries in `$1` as their transactions finish, so that readers leave
# a drained node. Called by router.ts, with the common arguments of console.sh first.
#
# RECONNECT also closes connections that are logging in. PgBouncer counts that as a failed login, and rejects
# clients with "server login has been failing" until another succeeds (`tag_pool_dirty` and `check_fast_fail`
# in `src/objects.c`). This script instead lowers the connection lifetimes for about 3 seconds at most. It
# sends RECONNECT only if a long transaction remains, whose open connection prevents that error.
#
# The entries point to a load balancer, which no longer sends new connections to that node. console.sh
# provides `$sockets` (one for each PgBouncer process), `console` (psql on the admin console) and `has LIST
# WORD`.
. ./console.sh
entries=$1
setting() { console "$socket" -c 'SHOW CONFIG' | awk -F '|' -v key="$1" '$1 == key { print $2 }'; }
connections() {
  console "$socket" -c 'SHOW SERVERS' | awk -F '|' -v entries=" $entries " '
    NR == 1 { for (i = 1; i <= NF; i++) at[$i] = i; next }
    index(entries, " " $at["database"] " ") { key = $at["ptr"] $at["connect_time"]; gsub(/ /, "", key); print key }
  '
}
# Succeeds if any connection in `$old` is still open. Its pointer and connect time identify a connection.
old_remain() { for c in $(connections); do ! has "$old" "$c" || return 0; done; return 1; }
renew() {
  # Lock the socket directory, or a concurrent call would save the temporary values as the originals.
  exec 7<"$socket" && flock -w 10 7 || return 1
  age=$(setting server_lifetime) idle=$(setting server_idle_timeout) old=$(connections | tr '\n' ' ')
  [ -n "$age" ] && [ -n "$idle" ] || return 1
  # `$@` holds the psql options that restore the original settings.
  set -- -c "SET server_lifetime = $age" -c "SET server_idle_timeout = $idle"
  # Restore the settings even if this script is killed.
  { sleep 10; console "$socket" "$@"; } >/dev/null 2>&1 7<&- & restore_pid=$!
  console "$socket" -c 'SET server_lifetime = 0.3' -c 'SET server_idle_timeout = 0.05' >/dev/null
  polls=0; while old_remain && [ "$polls" -lt 30 ]; do polls=$((polls + 1)); sleep 0.1; done
  ! old_remain || for db in $entries; do set -- "$@" -c "RECONNECT \"$db\""; done
  output=$(console "$socket" "$@" 2>&1 >/dev/null)
  kill "$restore_pid"
  [ -z "$output" ] || { echo "$output" >&2; return 1; }
}
pids=''; for socket in $sockets; do renew & pids="$pids $!"; done
failed=0; for pid in $pids; do wait "$pid" || failed=1; done; exit "$failed"
