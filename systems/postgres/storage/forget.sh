# The end of a change. The marks count only as long as the pivot is noted.
. ./places.sh
rm -f "$state/pivot" && rm -f "$data/rollgate-old" "$data/rollgate-new" && rm -rf "$state" && flush "${state%/*}/"
