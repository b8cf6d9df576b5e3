# Usage: feed.sh DATA_DIRECTORY LSN SERVER_OPTION...
#
# Starts the shadow, the private standby that keeps a node's inactive storage current during a storage
# change. The script returns to storage.ts when replay has reached the LSN, and the shadow continues to
# stream.
. ./shadow.sh
position=$1; shift
[ -n "$(read_state made)" ] || fail 'the new storage has not been created yet'
start_shadow "$@"; await_lsn "$position"
