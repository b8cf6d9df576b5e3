# Let the second server follow the node, up to `$2` and on. Then its settings.
. ./shadow.sh
position=$1; shift
[ -n "$(noted made)" ] || fail 'the new storage is not made yet'
start_shadow "$@"; reach "$position"
