# Disconnects the paused clients of a PgBouncer whose only node is being drained, so that they reconnect to
# another node. Called by `drain` in router.ts. `resume_clients` in console.sh disconnects clients whenever
# `$primary` is not the local node.
. ./console.sh
primary=elsewhere
tell; let_go || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
let_alone; all_told
