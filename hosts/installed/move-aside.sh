# Moves a node's data aside, or resumes an interrupted move. data-directory.ts runs it after change.sh, which
# provides `$line`, `append_journal` and `flush`.
# Arguments: the data directory, the destination, `whole` or `contents`, and two entry names that must not
# move.
# Exits with 46 if the destination exists.
#
# A run keeps the old data when it rebuilds or re-adds a node. `whole` renames the directory. `contents`,
# which a mount point requires, moves the entries through these states:
#
#   $data      $to.part   $to
#   all        absent     absent   not started
#   the rest   some       absent   interrupted; a retry continues
#   none       absent     all      complete; a retry does nothing
#
# These entries never move: `.rollgate` (which can contain `$to`), `lost+found`, `$record` (rollgate's state
# directory) and `$stays` (a file that blocks the service). The last two names can be empty.
# shellcheck disable=SC2154
data=$1 to=$2 part=$2.part record=$4 stays=$5
entries() { find "$data/" -mindepth 1 -maxdepth 1 ! -name .rollgate ! -name lost+found ! -name "$record" ! -name "$stays" "$@"; }
[ -e "$data" ] || exit 0
first_entry=$(entries -print -quit) || exit 1
# An empty directory needs no move, unless an interrupted move has left its contents in `$part`.
[ -n "$first_entry" ] || [ -d "$part" ] || exit 0
[ ! -e "$to" ] && [ ! -L "$to" ] || exit 46
if [ "$3" = whole ]; then mv -T "$data" "$to" && flush "${to%/*}/" && append_journal "$line"; exit; fi
# The destination gets its final name only when it is complete. Top-level files move first, because a server
# needs them to recognize its data directory and so cannot start on the remainder.
umask 077
mkdir -p "$part" && entries -type f -exec mv -n -t "$part" {} + && flush "$part" "$data/" && entries -exec mv -n -t "$part" {} + || exit 1
# `mv -n` does not overwrite, so a remaining entry indicates a name conflict.
[ -z "$(entries -print -quit)" ] || { echo "$data and $part contain entries with the same name" >&2; exit 1; }
flush "$part" "$data/" && mv -T "$part" "$to" && flush "${to%/*}/" && append_journal "$line"
