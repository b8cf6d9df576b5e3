# Usage: forget.sh DATA_DIRECTORY
#
# Removes the state files and markers (see layout.sh) when storage.ts completes a storage change. The `pivot`
# file goes first, because the markers are ignored without it.
. ./layout.sh
rm -f "$work/pivot" && rm -f "$data/rollgate-old" "$data/rollgate-new" && rm -rf "$work" && flush "${work%/*}/"
