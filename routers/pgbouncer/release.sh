# Let clients go. `$1`: the address of the primary; `$2`: how often the way there is tried, with 0.1 s between; `$3`: the errand
# that is set while they are held. It says whom it has let go.
. ./sending.sh
. ../../shell/watchdog-files.sh
primary=$1 tries=$2
! waits "$3" || holding=1
tell; [ -n "$(paused)$(astray)" ] || { all_told; exit 0; }
while wrong=$(way); [ -n "$wrong" ]; do
  tries=$((tries - 1)); [ "$tries" -gt 0 ] || { echo "no writable node is reachable at $(echo "$wrong" | tr '\n' ' ')" >&2; exit 1; }
  sleep 0.1
done
# Such a worker may also name the side that a migration has left for good, which does not say that it is closed.
for at in $(astray 2); do
  ! takes_writes "$at" || { echo "clients of $writes were not redirected because their current server $at still accepts writes" >&2; exit 1; }
done
point || { echo "could not redirect clients of $writes to $primary: $(echo "$why" | tr '\n' ' ')" >&2; exit 1; }
[ -n "$(paused)" ] || { all_told; exit 0; }
let_go || { echo "these PgBouncer entries are still paused: $(paused | tr '\n' ' ')" >&2; exit 1; }
let_alone; all_told; echo "$writes"
