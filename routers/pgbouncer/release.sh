# Points the write entries to the primary and resumes paused clients. Called by router.ts. The functions come
# from redirect.sh and console.sh.
# Arguments, after the common ones: the primary's address, the number of attempts to reach it (0.1 seconds
# apart), and the name of the watchdog. Prints the write entries if clients were resumed. Exits with 1 on
# failure.
#
# This ends the pause of a switchover. Write entries (`$writes`) are the PgBouncer [databases] entries that
# follow the primary. `refresh` reads their state, `misdirected` prints those that point to another node (with
# `2`, their addresses), and `redirect` edits and reloads the configuration. `require_all_reached` fails if a
# PgBouncer process was unreachable. It runs last, so that the other processes still resume their clients.
. ./redirect.sh
. ../../shell/watchdog-files.sh
primary=$1 tries=$2
# The watchdog is the timer that limits a pause. If it is armed, `holding` makes `refresh` also find paused
# entries of the fallback `*` that PgBouncer does not list.
! is_armed "$3" || holding=1
# Nothing is left to do if no entry is paused or points to another node.
refresh; [ -n "$(paused)$(misdirected)" ] || { require_all_reached; exit 0; }
# Wait until the primary, or the load balancer in front of it, accepts writes.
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
# `resume_clients` has temporarily set `server_login_retry` to 0.
restore_login_retry; require_all_reached; echo "$writes"
