# Prints one address for each route that needs `quickack`. Called by routes.ts.
# Arguments: a process name, then the peer hosts. Prints nothing unless such a process is running.
# Exits with 77 if the SSH user is not permitted to change a route.
#
# `quickack` disables delayed TCP acknowledgments, which shortens a Patroni switchover. This script changes
# nothing: `sudo -l` only tests the permission.
grep -qsxF "$1" /proc/[0-9]*/comm || exit 0
shift
. ./routes.sh
seen=''
for address in $(for name; do getent ahostsv4 "$name"; done | awk '{ print $1 }' | sort -u); do
  # `route_to` prints the route. With the empty suffix, it fails for a route that already has `quickack` or is
  # too complex to restate.
  route=$(route_to "$address" '') || continue
  # Several peers can share one route.
  case $seen in *"<$route>"*) continue ;; esac
  # shellcheck disable=SC2086 # Word splitting is intended.
  [ "$(id -u)" = 0 ] || sudo -n -l ip route change $route quickack 1 >/dev/null 2>&1 || exit 77
  seen="$seen<$route>"; echo "$address"
done
