# Let the second server follow the node, up to `$2` and on. Then its settings.
. ./shadow.sh
position=$1; shift
[ -n "$(read_state made)" ] || fail 'the new storage has not been created yet'
start_shadow "$@"; await_lsn "$position"
