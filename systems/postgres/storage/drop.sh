# Remove the storage that does not serve, which has to be `$2`, old or new. Its checkpoints stay until the slot is gone as well.
. ./shadow.sh
[ -n "$pivot" ] || exit 0
is_cut_over && serves=new || serves=old
place=$(readlink -m "$other")
[ "$serves" != "$1" ] && [ "$place" != "$real" ] || fail "cannot remove the $1 storage because the node is using it"
rm -f "$work/made" "$work/copied" "$work/run" && touch "$data/rollgate-$serves" && flush "$work" "$data/" || exit
stop_server "$other" QUIT
# Without its control file nobody can start what is left.
[ ! -d "$place" ] || { rm -f "$place/global/pg_control" && find "$place" -xdev -mindepth 1 -delete; } || exit
# A directory that was given to us stays, and so does one that is not ours to remove.
[ ! -d "$place" ] || [ "$place" = "$(readlink -m "$(read_state found)/")" ] || rmdir "$place" || [ -L "$other" ] || exit
rm -f "$other"
