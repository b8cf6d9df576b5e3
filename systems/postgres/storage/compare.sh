# Read the other storage at the position `$2`. `$3` a statement for the connections to its databases, `$4` what prints the sums of one;
# then the settings of the second server. Prints how much the node has, the codes of errors, how many sums differ, and the first names.
. ./shadow.sh
position=$1 databases=$2 sums=$3; shift 3
[ "$(read_state position)" = "$position" ] || fail "no table checksums were recorded at LSN $position"
# From its disk, not from its memory.
stop_server "$other"; start_shadow "$@"; await_exact_lsn "$position"
run_sql -c "$databases" >"$work/databases" || exit
while read -r database; do
  # The words of an error may show a value.
  printf '%s\n' "$sums" | run_sql -v VERBOSITY=sqlstate -d "$database" || echo 'ERROR:  08006' >&2
done <"$work/databases" >"$work/other-sums" 2>"$work/errors"
await_exact_lsn "$position"; stop_server "$other"
export LC_ALL=C
sort -o "$work/both" "$work/sums" "$work/other-sums" && uniq -u "$work/both" | cut -f 1 | uniq >"$work/differing" || exit
awk -F '\t' '{ rows += $2 } END { printf "%d %.0f\n", NR, rows }' "$work/sums"
sed -n 's/.*ERROR: *//p' "$work/errors" | sort -u | paste -s -d ' '
wc -l <"$work/differing"; head -n 10 "$work/differing"
