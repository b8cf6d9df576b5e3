# Usage: compare.sh DATA_DIRECTORY LSN DATABASES_QUERY CHECKSUM_SQL SERVER_OPTION...
#
# Validates a storage change for sums.ts. The shadow (a private standby on a second copy of the data)
# replays to the LSN, and its table checksums are compared with those recorded from the node.
# DATABASES_QUERY returns a connection URI per database. The output lines are:
#
# 1. The node's numbers of relations and rows.
# 2. The SQLSTATEs of any errors.
# 3. The number of differing relations, followed by up to ten lines with their names.
#
# The server options make replay pause at the LSN. A checksum file has one tab-separated line per relation: name,
# row count and hash.
data_dir=$1 target_lsn=$2 databases_query=$3 checksum_sql=$4; shift 4
. ./shadow.sh
[ "$(read_state "$checksums_lsn_file")" = "$target_lsn" ] || fail "no table checksums were recorded at LSN $target_lsn"
# Restart the shadow, so that it reads from disk instead of its shared buffers.
stop_server "$inactive_copy"; start_shadow "$@"; await_exact_lsn "$target_lsn"
run_sql -c "$databases_query" >"$work_dir/databases" || exit
while read -r database; do
  # Print only SQLSTATEs, because messages may contain row data. 08006 is `connection_failure`.
  printf '%s\n' "$checksum_sql" | run_sql -v VERBOSITY=sqlstate -d "$database" || echo 'ERROR:  08006' >&2
done <"$work_dir/databases" >"$work_dir/other-sums" 2>"$work_dir/errors"
# Verify that replay did not advance while the tables were read.
await_exact_lsn "$target_lsn"; stop_server "$inactive_copy"
export LC_ALL=C
# A matching relation has two identical lines, so `uniq -u` leaves those that differ or exist in only one
# copy.
sort -o "$work_dir/both" "$node_checksums_file" "$work_dir/other-sums" && uniq -u "$work_dir/both" | cut -f 1 | uniq >"$work_dir/differing" || exit
awk -F '\t' '{ rows += $2 } END { printf "%d %.0f\n", NR, rows }' "$node_checksums_file"
sed -n 's/.*ERROR: *//p' "$work_dir/errors" | sort -u | paste -s -d ' '
wc -l <"$work_dir/differing"; head -n 10 "$work_dir/differing"
