# Enables `quickack` on the routes to some addresses. Called by routes.ts.
# Arguments: the name of the watchdog that restores the routes, which must be armed, then the addresses.
#
# `quickack` disables delayed TCP acknowledgments, which shortens a Patroni switchover. The watchdog is a
# timer on this host. If it has already fired, nothing would undo the change.
. ./routes.sh
. ../../shell/watchdog-files.sh
is_armed "$1" || { echo 'the routes were not changed, because the watchdog timer that would restore them is no longer active' >&2; exit 1; }
shift
for address; do
  route=$(route_without_quickack "$address") || continue
  # shellcheck disable=SC2086 # Word splitting is intended.
  as_root ip route change $route quickack 1 || exit 1
done
