# Usage: compare.sh DATA_DIRECTORY LSN DATABASES_QUERY CHECKSUM_SQL SERVER_OPTION...
#
# Validates a storage change for sums.ts. The shadow (a private standby on the inactive storage) replays to
# the LSN, and its table checksums are compared with those recorded from the node. DATABASES_QUERY returns a
# connection URI per database. The output lines are:
#
# 1. The node's numbers of relations and rows.
# 2. The SQLSTATEs of any errors.
# 3. The number of differing relations, followed by up to ten lines with their names.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). `$inactive` is the copy that the node
# is not using. shadow.sh consumes DATA_DIRECTORY, and the server options make replay pause at the LSN. The
# node's checksums are in `$work/sums`, with one tab-separated line per relation: name, row count and hash.
. ./shadow.sh
position=$1 databases=$2 sums=$3; shift 3
[ "$(read_state position)" = "$position" ] || fail "no table checksums were recorded at LSN $position"
# Restart the shadow, so that it reads from disk instead of its shared buffers.
stop_server "$inactive"; start_shadow "$@"; await_exact_lsn "$position"
run_sql -c "$databases" >"$work/databases" || exit
while read -r database; do
  # Print only SQLSTATEs, because messages may contain row data. 08006 is `connection_failure`.
  printf '%s\n' "$sums" | run_sql -v VERBOSITY=sqlstate -d "$database" || echo 'ERROR:  08006' >&2
done <"$work/databases" >"$work/other-sums" 2>"$work/errors"
# Verify that replay did not advance while the tables were read.
await_exact_lsn "$position"; stop_server "$inactive"
export LC_ALL=C
# A matching relation has two identical lines, so `uniq -u` leaves those that differ or exist in only one
# copy.
sort -o "$work/both" "$work/sums" "$work/other-sums" && uniq -u "$work/both" | cut -f 1 | uniq >"$work/differing" || exit
awk -F '\t' '{ rows += $2 } END { printf "%d %.0f\n", NR, rows }' "$work/sums"
sed -n 's/.*ERROR: *//p' "$work/errors" | sort -u | paste -s -d ' '
wc -l <"$work/differing"; head -n 10 "$work/differing"
