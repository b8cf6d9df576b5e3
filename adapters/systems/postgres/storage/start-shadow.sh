# Usage: start-shadow.sh DATA_DIRECTORY LSN SERVER_OPTION...
#
# Starts the shadow, and returns when replay has reached the LSN. The shadow continues to stream.
data_dir=$1 target_lsn=$2; shift 2
. ./shadow.sh
has_state "$copies_complete_file" || fail 'the new storage has not been created yet'
start_shadow "$@"; await_lsn "$target_lsn"
