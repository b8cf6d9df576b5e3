# Keep a part of the node's sums, which is our input. `$2` its number from 0, `$3` their position if it is the last.
. ./places.sh
[ "$1" != 0 ] || rm -f "$work/position" "$work/sums" || exit
cat >>"$work/sums" && flush "$work/sums" || exit
[ -z "$2" ] || write_state position "$2"
