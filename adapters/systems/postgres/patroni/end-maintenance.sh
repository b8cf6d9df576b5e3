# Ends the Patroni maintenance mode of a switchover whose worker has crashed. A timer on each host runs this script
# unless a worker renews it (see watchdog.ts).
#
# The switchover may already have fenced (stopped) the primary, which may be the only node with every write. If there
# is no leader, that node is therefore restarted before Patroni may elect one.
data_dir=$1 scope=$2 member=$3
standby_signal=$data_dir/standby.signal
. ./patronictl.sh

# rollgate marks its own pause with a `rollgate` key, so an operator's pause is left alone. A failed query counts
# as paused, so that the script keeps trying.
is_paused_by_rollgate() {
  dynamic_config=$(run_patronictl show-config) || return 0
  echo "$dynamic_config" | grep -q '^rollgate:'
}

# Prints `present`, `absent`, or `unknown` if the query failed.
leader_state() {
  if ! member_array=$(run_patronictl list -f json); then echo unknown; return; fi
  member_lines=$(echo "$member_array" | sed 's/}, {/}\n{/g')
  # With Citus, the list includes every group, and each has its own leader.
  own_group=$(echo "$member_lines" | grep -F "\"Member\": \"$member\"," | grep -o '"Group": [0-9]*,')
  if echo "$member_lines" | grep -F -- "$own_group" | grep -qE '"Role": "(Standby )?Leader"'; then echo present; else echo absent; fi
}

has_leader() { [ "$(leader_state)" = present ]; }
is_patroni_responding() { run_patronictl version "$scope" "$member" | grep -q ': Patroni'; }
# Before rollgate stops a primary, it writes standby.signal with a JSON record of the node's role.
is_fenced_primary() { grep -q '^{.*"was":"primary"' "$standby_signal" 2>/dev/null; }
# rollgate records this before it promotes a candidate that does not hold the leader lock yet.
is_candidate_promoting() { grep -q '"promoting":true' "$standby_signal" 2>/dev/null; }
# Line 8 of postmaster.pid is the server's status.
is_server_ready() { sed -n 8p "$data_dir/postmaster.pid" 2>/dev/null | grep -q ready; }

wait_up_to_30s_until() {
  condition=$1 seconds=0
  until "$condition" || [ $seconds -ge 30 ]; do sleep 1; seconds=$((seconds + 1)); done
}

attach_to_patroni "$data_dir"

if ! is_paused_by_rollgate; then
  # A hung Patroni may still process a pending pause request, so wait for it to respond and check again.
  wait_up_to_30s_until is_patroni_responding
  sleep 3
  if ! is_paused_by_rollgate; then exit 0; fi
fi

if is_fenced_primary; then
  # A primary that was never stopped must not become a replica at its next start.
  if is_server_ready; then rm -f "$standby_signal"; fi
  # A restart is safe only if there is known to be no leader.
  while leader=$(leader_state); [ "$leader" = unknown ]; do sleep 1; done
  if [ "$leader" = absent ]; then
    # If the candidate may be a primary, this node starts as a standby, and takes part in Patroni's election.
    if ! is_candidate_promoting; then rm -f "$standby_signal"; fi
    run_patronictl restart --force "$scope" "$member"
  fi
fi

# Give the fenced primary time to become the leader, but not indefinitely, because its host may be down.
if ! is_candidate_promoting; then wait_up_to_30s_until has_leader; fi

# Limit the retries, because Patroni or its DCS may be permanently gone.
tries=0
while is_paused_by_rollgate && [ $tries -lt 1000 ]; do
  run_patronictl resume
  # The REST API may reject `resume`. This command writes directly to the DCS, which Patroni polls.
  run_patronictl edit-config --quiet --force -s pause=null -s rollgate=null
  sleep 1; tries=$((tries + 1))
done
