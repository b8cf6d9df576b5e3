# Keep a part of the node's sums, which is our input. `$2` its number from 0, `$3` their position if it is the last.
. ./places.sh
[ "$1" != 0 ] || rm -f "$state/position" "$state/sums" || exit
cat >>"$state/sums" && flush "$state/sums" || exit
[ -z "$2" ] || note position "$2"
