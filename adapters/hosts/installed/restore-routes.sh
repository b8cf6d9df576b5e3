# The watchdog action that undoes enable-quickack.sh for the addresses in its arguments. Each route is read
# again, because DHCP or an operator may have changed it. No worker sees the result, so a third failure is
# logged to syslog.
. ./routes.sh
for address; do
  tries=3
  while route=$(route_with_quickack "$address"); do
    # shellcheck disable=SC2086 # Word splitting is intended.
    if error=$(as_root ip route change ${route% quickack 1} quickack 0 2>&1); then break; fi
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || { logger -t rollgate -p user.warning -- "could not restore the original settings of route $route: $error"; break; }
    sleep 1
  done
done
