# Usage: keep-sums.sh DATA_DIRECTORY BATCH_INDEX [LSN] <checksums
#
# Appends a batch of the node's table checksums from sums.ts, against which compare.sh later validates the
# inactive storage. Batch 0 starts a new list. The last batch passes the LSN, which marks the list as
# complete.
#
# The inactive storage is a second copy of the data directory, which exists while the node moves to another
# directory or changes its data checksums. layout.sh consumes DATA_DIRECTORY, so `$1` is BATCH_INDEX and `$2`
# the LSN. `$work` is the working directory. `flush` calls fsync, and `write_state` writes a file there
# atomically.
. ./layout.sh
[ "$1" != 0 ] || rm -f "$work/position" "$work/sums" || exit
cat >>"$work/sums" && flush "$work/sums" || exit
[ -z "$2" ] || write_state position "$2"
