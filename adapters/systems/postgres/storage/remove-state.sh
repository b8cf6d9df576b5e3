# Usage: remove-state.sh DATA_DIRECTORY
#
# The last step of a finalization or rollback. The unused copy has already been deleted.
data_dir=$1
. ./layout.sh
# The markers that label the data directory as the old or new copy are ignored without `$swap_path_file`. Remove
# that file first, so that an interruption cannot leave a misleading state.
rm -f "$swap_path_file" && rm -f "$data_dir/rollgate-old" "$data_dir/rollgate-new" && rm -rf "$work_dir" && flush "${work_dir%/*}/"
