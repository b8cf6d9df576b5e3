# Usage: feed.sh DATA_DIRECTORY LSN SERVER_OPTION...
#
# Starts the shadow, the private standby that keeps a node's inactive storage current during a storage
# change. The script returns to storage.ts when replay has reached the LSN, and the shadow continues to
# stream.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). The inactive storage is the copy that
# the node is not using: the new one before the cutover, and the old one, kept for a rollback, after it.
# shadow.sh consumes DATA_DIRECTORY. `await_lsn` exits with 1 if replay fails or stalls.
. ./shadow.sh
position=$1; shift
# The state file `made` exists only while both copies are complete.
[ -n "$(read_state made)" ] || fail 'the new storage has not been created yet'
start_shadow "$@"; await_lsn "$position"
