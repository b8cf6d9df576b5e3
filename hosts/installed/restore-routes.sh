# Undoes `quicken-routes.sh` for these addresses. A route is read anew: DHCP or a person may have changed it meanwhile. Nobody waits
# for this, so what fails three times goes to the log of the machine.
. ./routes.sh
for address; do
  tries=3
  while route=$(route_to "$address" ' quickack 1'); do
    # shellcheck disable=SC2086 # Each is a word.
    ! why=$(as_root ip route change ${route% quickack 1} quickack 0 2>&1) || break
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || { logger -t rollgate -p user.warning -- "could not restore the original settings of route $route: $why"; break; }
    sleep 1
  done
done
