# The watchdog action, which runs on the PgBouncer host if no worker resumes the clients in time. It finds a
# node that accepts writes, redirects the entries to it and resumes the clients. A switchover may be in
# progress, so it repeats until it succeeds three times in a row. The arguments and functions come from
# console.sh and redirect.sh.
#
# Clients are paused for a switchover, and would wait indefinitely after a worker crash. `$nodes` lists the
# node addresses. `refresh` and `try_refresh` set `$table`, whose second column is where each [databases]
# entry points.
. ./redirect.sh
find_primary() {
  # Try the current target first, because a cluster that a major upgrade has permanently left no longer
  # reports itself as fenced.
  try_refresh; at=$(echo "$table" | awk -v nodes=" $nodes " 'index(nodes, " " $2 " ") { print $2 }' | sort -u)
  for node in $at $nodes; do if accepts_writes "$node"; then echo "$node"; return; fi; done
}
successes=0
while [ "$successes" -lt 3 ]; do
  primary=$(find_primary)
  # `refresh` exits on failure, so the attempt runs in a subshell.
  # The attempt checks that every target, including a load balancer, accepts writes. It then edits and reloads
  # the configuration, sends RESUME, and restores `server_login_retry`, which `resume_clients` set to 0. A
  # PgBouncer process that is `$unresponsive` may still have paused clients, so that counts as a failure.
  if [ -n "$primary" ] && (refresh; [ -z "$(unwritable_targets)" ] && redirect && resume_clients && restore_login_retry && [ -z "$unresponsive" ]); then successes=$((successes + 1)); sleep 1; else successes=0; sleep 0.3; fi
done
