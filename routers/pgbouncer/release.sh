# Points the write entries to the primary and resumes paused clients. Called by router.ts. The functions come
# from redirect.sh and console.sh.
# Arguments, after the common ones: the primary's address, the number of attempts to reach it (0.1 seconds
# apart), and the name of the watchdog. Prints the write entries if clients were resumed. Exits with 1 on
# failure.
. ./sending.sh
. ../../shell/watchdog-files.sh
primary=$1 tries=$2
! waits "$3" || holding=1
tell; [ -n "$(paused)$(astray)" ] || { all_told; exit 0; }
while wrong=$(way); [ -n "$wrong" ]; do
  tries=$((tries - 1)); [ "$tries" -gt 0 ] || { echo "no writable node is reachable at $(echo "$wrong" | tr '\n' ' ')" >&2; exit 1; }
  sleep 0.1
done
# A superseded worker may name a cluster that a major upgrade has permanently left, and that no longer
# reports itself as fenced. Clients are therefore never moved away from a server that accepts writes.
for at in $(astray 2); do
  ! takes_writes "$at" || { echo "clients of $writes were not redirected because their current server $at still accepts writes" >&2; exit 1; }
done
point || { echo "could not redirect clients of $writes to $primary: $(echo "$why" | tr '\n' ' ')" >&2; exit 1; }
[ -n "$(paused)" ] || { all_told; exit 0; }
let_go || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
let_alone; all_told; echo "$writes"
