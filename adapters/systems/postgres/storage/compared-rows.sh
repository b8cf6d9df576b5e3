# Usage: compared-rows.sh DATA_DIRECTORY
#
# Prints the number of rows that compare.sh has to read and, once it has started reading, the number that it has read.
data_dir=$1
. ./layout.sh
count_rows() { awk -F '\t' '{ rows += $2 } END { printf "%.0f\n", rows }' "$1"; }
count_rows "$node_checksums_file" || exit
# An older file belongs to the previous comparison.
if [ -n "$(find "$work_dir/" -maxdepth 1 -name other-sums -newer "$node_checksums_file")" ]; then count_rows "$work_dir/other-sums"; fi
