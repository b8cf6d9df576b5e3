# Clients who are held beside a node that is taken out: they connect again, and are sent elsewhere.
. ./console.sh
primary=elsewhere
tell; let_go || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
let_alone; all_told
