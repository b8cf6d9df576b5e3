# The watchdog script that ends the Patroni maintenance mode of an abandoned switchover. It runs on each host
# when no worker has renewed the timer (see watchdog.ts). A fenced primary may be the only node with every
# write, so if there is no leader, it is restarted before Patroni may elect one.
#
# Arguments: $1 is the data directory, $2 the Patroni scope, and $3 the member name. The included file
# provides `$data` and `ctl`, and exits with 1 if Patroni is not running. The output is not parsed.
#
# `ctl` runs patronictl. rollgate marks its own pause with a `rollgate` key in the dynamic configuration, so
# an operator's pause is left alone. To fence the primary, rollgate writes a guard (a standby.signal file
# that contains JSON with "was":"primary") and then stops the server.
. ./patronictl.sh
scope=$2 member=$3
# A failed query counts as paused, so that the watchdog keeps trying.
paused_by_rollgate() { output=$(ctl show-config) || return 0; echo "$output" | grep -q '^rollgate:'; }
# Returns 0 if the cluster has a leader, 1 if it has none, and 2 if the query failed.
has_leader() {
  output=$(ctl list -f json) || return 2
  # Put each member of the JSON array on its own line.
  members=$(echo "$output" | sed 's/}, {/}\n{/g')
  # With Citus, the list includes every group, and each has its own leader.
  group=$(echo "$members" | grep -F "\"Member\": \"$member\"," | grep -o '"Group": [0-9]*,')
  echo "$members" | grep -F -- "$group" | grep -qE '"Role": "(Standby )?Leader"'
}
if ! paused_by_rollgate; then
  # A hung Patroni may still process a pending pause request, so wait for it to respond and check again.
  tries=0; until ctl version "$scope" "$member" | grep -q ': Patroni' || [ $tries -ge 30 ]; do sleep 1; tries=$((tries + 1)); done
  sleep 3; paused_by_rollgate || exit 0
fi
# Only the host of the fenced primary takes this branch.
if grep -q '^{.*"was":"primary"' "$data/standby.signal" 2>/dev/null; then
  # If the primary is still running (line 8 of postmaster.pid is its status), remove the guard, which would
  # make it a replica at its next start.
  if sed -n 8p "$data/postmaster.pid" 2>/dev/null | grep -q ready; then rm -f "$data/standby.signal"; fi
  # Repeat the query until it succeeds, because a restart is safe only if there is known to be no leader.
  while has_leader; leader_status=$?; [ $leader_status = 2 ]; do sleep 1; done
  if [ $leader_status = 1 ]; then
    rm -f "$data/standby.signal"
    ctl restart --force "$scope" "$member"
  fi
fi
# Give the fenced primary time to become the leader, but not indefinitely, because its host may be down.
tries=0; until has_leader || [ $tries -ge 30 ]; do sleep 1; tries=$((tries + 1)); done
# Limit the retries, because Patroni or its DCS may be permanently gone.
tries=0; while paused_by_rollgate && [ $tries -lt 1000 ]; do
  ctl resume
  # The REST API may reject `resume`. This command writes directly to the DCS, which Patroni polls.
  ctl edit-config --quiet --force -s pause=null -s rollgate=null
  sleep 1; tries=$((tries + 1))
done
