# Usage: keep-sums.sh DATA_DIRECTORY BATCH_INDEX [LSN] <checksums
#
# Appends a batch of the node's table checksums from sums.ts, against which compare.sh later validates the
# inactive storage. Batch 0 starts a new list. The last batch passes the LSN, which marks the list as
# complete.
. ./layout.sh
[ "$1" != 0 ] || rm -f "$work/position" "$work/sums" || exit
cat >>"$work/sums" && flush "$work/sums" || exit
[ -z "$2" ] || write_state position "$2"
