# Runs on the PgBouncer host if clients were paused for a switchover and no worker resumed them in time. It
# finds a node that accepts writes, redirects PgBouncer to it and resumes the clients. The arguments are the
# settings in common.sh.
. ./resume.sh
. ./redirect.sh
. ./writable.sh

find_primary() {
  try_refresh_state
  # Try the current target first, because a cluster that a major upgrade has permanently left no longer
  # reports itself as fenced.
  for node in $(entries_on_nodes addresses) $NODE_ADDRESSES; do if accepts_writes "$node" "$entry_states"; then echo "$node"; return; fi; done
}

# The body is a subshell, so that a step that exits ends only this attempt.
try_resume() (
  primary=$(find_primary); [ -n "$primary" ] || exit 1
  refresh_state
  [ -z "$(unwritable_targets "$primary" "$entry_states")" ] || exit 1
  redirect_to_primary "$primary"
  resume_clients_on_primary "$primary" || exit 1
  restore_login_retry
  # Unlike a process that has exited, an unresponsive one may still have paused clients.
  [ -z "$unresponsive_sockets" ]
)

# The switchover may still be in progress, so require three successes in a row.
successes=0
while [ "$successes" -lt 3 ]; do
  if try_resume; then successes=$((successes + 1)); sleep 1; else successes=0; sleep 0.3; fi
done
