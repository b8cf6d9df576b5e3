# Prints one address for each route that needs `quickack`. Called by routes.ts.
# Arguments: a process name, then the peer hosts. Prints nothing unless such a process is running.
# Exits with 77 if the SSH user is not permitted to change a route.
# Read-only: `sudo -l` only tests the permission.
process_name=$1; shift
grep -qsxF "$process_name" /proc/[0-9]*/comm || exit 0
. ./routes.sh
seen=''
for address in $(for name; do getent ahostsv4 "$name"; done | awk '{ print $1 }' | sort -u); do
  route=$(route_without_quickack "$address") || continue
  # Several peers can share one route.
  case $seen in *"<$route>"*) continue ;; esac
  # shellcheck disable=SC2086 # Word splitting is intended.
  [ "$(id -u)" = 0 ] || sudo -n -l ip route change $route quickack 1 >/dev/null 2>&1 || exit 77
  seen="$seen<$route>"; echo "$address"
done
