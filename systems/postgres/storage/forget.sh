# The end of a change. The marks count only as long as the pivot is noted.
. ./places.sh
rm -f "$work/pivot" && rm -f "$data/rollgate-old" "$data/rollgate-new" && rm -rf "$work" && flush "${work%/*}/"
