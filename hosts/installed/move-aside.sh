# Follows `change.sh`, which sets `$line`. `$1` the data directory, `$2` where its data goes, `$3` "whole" or "contents", `$4` and `$5`
# names that stay. 46: something is there already.
# shellcheck disable=SC2154
data=$1 to=$2 part=$2.part record=$4 stays=$5
entries() { find "$data/" -mindepth 1 -maxdepth 1 ! -name .rollgate ! -name lost+found ! -name "$record" ! -name "$stays" "$@"; }
[ -e "$data" ] || exit 0
found=$(entries -print -quit) || exit 1
[ -n "$found" ] || [ -d "$part" ] || exit 0
[ ! -e "$to" ] && [ ! -L "$to" ] || exit 46
if [ "$3" = whole ]; then mv -T "$data" "$to" && flush "${to%/*}/" && note "$line"; exit; fi
# It gets its name when it has everything. Files go first: by them a server knows a directory as its own, so that none starts on the rest.
umask 077
mkdir -p "$part" && entries -type f -exec mv -n -t "$part" {} + && flush "$part" "$data/" && entries -exec mv -n -t "$part" {} + || exit 1
[ -z "$(entries -print -quit)" ] || { echo "$data and $part contain entries with the same name" >&2; exit 1; }
flush "$part" "$data/" && mv -T "$part" "$to" && flush "${to%/*}/" && note "$line"
