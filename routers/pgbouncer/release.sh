# Points the write entries to the primary and resumes paused clients. Called by router.ts. The functions come
# from redirect.sh and console.sh.
# Arguments, after the common ones: the primary's address, the number of attempts to reach it (0.1 seconds
# apart), and the name of the watchdog. Prints the write entries if clients were resumed. Exits with 1 on
# failure.
. ./redirect.sh
. ../../shell/watchdog-files.sh
primary=$1 tries=$2
! is_armed "$3" || holding=1
# Nothing is left to do if no entry is paused or points to another node.
refresh; [ -n "$(paused)$(misdirected)" ] || { require_all_reached; exit 0; }
while wrong=$(unwritable_targets); [ -n "$wrong" ]; do
  tries=$((tries - 1)); [ "$tries" -gt 0 ] || { echo "no writable node is reachable at $(echo "$wrong" | tr '\n' ' ')" >&2; exit 1; }
  sleep 0.1
done
# A superseded worker may name a cluster that a major upgrade has permanently left, and that no longer
# reports itself as fenced. Clients are therefore never moved away from a server that accepts writes.
for at in $(misdirected 2); do
  ! accepts_writes "$at" || { echo "clients of $writes were not redirected because their current server $at still accepts writes" >&2; exit 1; }
done
redirect || { echo "could not redirect clients of $writes to $primary: $(echo "$reason" | tr '\n' ' ')" >&2; exit 1; }
[ -n "$(paused)" ] || { require_all_reached; exit 0; }
resume_clients || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
restore_login_retry; require_all_reached; echo "$writes"
