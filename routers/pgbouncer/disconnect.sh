# Disconnects the paused clients of a PgBouncer whose only node is being drained, so that they reconnect to
# another node. Called by `drain` in router.ts. `resume_clients` in console.sh disconnects clients whenever
# `$primary` is not the local node.
. ./console.sh
primary=elsewhere
refresh; resume_clients || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
restore_login_retry; require_all_reached
