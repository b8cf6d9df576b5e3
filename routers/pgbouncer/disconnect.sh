# Disconnects the paused clients of a PgBouncer whose only node is being drained, so that they reconnect to
# another node. Called by `drain` in router.ts. `resume_clients` in console.sh disconnects clients whenever
# `$primary` is not the local node.
#
# The caller has already paused the clients between transactions. `refresh` reads PgBouncer's state, and
# `resume_clients` sends KILL and RESUME with `server_login_retry` temporarily 0. The last line restores that
# setting, and exits with 1 if a PgBouncer process was unreachable.
. ./console.sh
# This placeholder matches no node address.
primary=elsewhere
refresh; resume_clients || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
restore_login_retry; require_all_reached
