# Helpers for the scripts that toggle `quickack` on network routes (see routes.ts). With that option, the
# host acknowledges TCP segments immediately instead of up to 40 ms later. See
# https://man7.org/linux/man-pages/man8/ip-route.8.html.
. ../../shell/sudo.sh
set -f
# `ip route change` must restate the whole route, so only simple routes qualify. Multipath, expiring and IPv6
# routes do not match this pattern.
plain='(local )?(default|[0-9./]+)( (via|dev|table|proto|scope|src|metric|mtu) [A-Za-z0-9_.-]+| onlink)+'
# `route_to ADDRESS SUFFIX` prints the route to an address if it is a simple route followed by SUFFIX.
route_to() { ip -4 route get "$1" fibmatch 2>/dev/null | xargs | grep -xE "$plain$2"; }
