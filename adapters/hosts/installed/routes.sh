# Helpers for the scripts that toggle `quickack` on network routes (see routes.ts). With that option, the
# host acknowledges TCP segments immediately instead of up to 40 ms later. See
# https://man7.org/linux/man-pages/man8/ip-route.8.html.
. ../../shell/sudo.sh
set -f
# `ip route change` must restate the whole route, so only simple routes qualify. Multipath, expiring and IPv6
# routes do not match this pattern.
simple_route='(local )?(default|[0-9./]+)( (via|dev|table|proto|scope|src|metric|mtu) [A-Za-z0-9_.-]+| onlink)+'
route_matching() { ip -4 route get "$1" fibmatch 2>/dev/null | xargs | grep -xE "$2"; }
# Each of these functions prints the simple route to an address, or fails if that route does not match its name.
route_without_quickack() { route_matching "$1" "$simple_route"; }
route_with_quickack() { route_matching "$1" "$simple_route quickack 1"; }
