# Usage: start-shadow.sh DATA_DIRECTORY LSN SERVER_OPTION...
#
# Starts the shadow, the private standby that keeps a node's inactive storage current during a storage
# change. The script returns to storage.ts when replay has reached the LSN, and the shadow continues to
# stream.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). The inactive storage is the copy that
# the node is not using: the new one before the cutover, and the old one, kept for a rollback, after it.
data_dir=$1 target_lsn=$2; shift 2
. ./shadow.sh
has_state "$copies_complete_file" || fail 'the new storage has not been created yet'
start_shadow "$@"; await_lsn "$target_lsn"
