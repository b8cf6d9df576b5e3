# Undoes `quicken-routes.sh` for these addresses. A route is read anew: DHCP or a person may have changed it meanwhile.
. ./routes.sh
for address; do
  route=$(route_to "$address" ' quickack 1') || continue
  # shellcheck disable=SC2086 # Each is a word.
  as_root ip route change ${route% quickack 1} quickack 0
done
