# Usage: forget.sh DATA_DIRECTORY
#
# The last step when storage.ts finalizes or rolls back a storage change. A storage change moves a PostgreSQL
# node to another directory or changes its data checksums, by preparing a second copy of the data directory
# and swapping the two (the cutover). The unused copy has already been deleted.
#
# This removes the working directory `$work`, and the markers that label the data directory `$data` as the
# old or new copy. The state file `pivot` names the swapped path. It goes first, because the markers are
# ignored without it, so an interruption cannot leave a misleading state. `flush` calls fsync on the parent
# directory.
. ./layout.sh
rm -f "$work/pivot" && rm -f "$data/rollgate-old" "$data/rollgate-new" && rm -rf "$work" && flush "${work%/*}/"
