# The routes by which this machine answers others. With `quickack` it acknowledges what it receives at once, and not up to 40 ms
# later: https://man7.org/linux/man-pages/man8/ip-route.8.html
. ../../shell/rights.sh
set -f
# A route is changed by saying all of it again, so only one of these words is touched: no several hops, no lifetime, no IPv6.
plain='(local )?(default|[0-9./]+)( (via|dev|table|proto|scope|src|metric|mtu) [A-Za-z0-9_.-]+| onlink)+'
# `route_to ADDRESS END`: if that is how it ends.
route_to() { ip -4 route get "$1" fibmatch 2>/dev/null | xargs | grep -xE "$plain$2"; }
