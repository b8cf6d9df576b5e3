# Usage: remove-state.sh DATA_DIRECTORY
#
# The last step when storage.ts finalizes or rolls back a storage change. A storage change moves a PostgreSQL
# node to another directory or changes its data checksums, by preparing a second copy of the data directory
# and swapping the two (the cutover). The unused copy has already been deleted.
data_dir=$1
. ./layout.sh
# The markers that label the data directory as the old or new copy are ignored without `$swap_path_file`. Remove
# that file first, so that an interruption cannot leave a misleading state.
rm -f "$swap_path_file" && rm -f "$data_dir/rollgate-old" "$data_dir/rollgate-new" && rm -rf "$work_dir" && flush "${work_dir%/*}/"
