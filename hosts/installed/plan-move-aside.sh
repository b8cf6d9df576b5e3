# Chooses how data-directory.ts moves the data directory `$1` aside, staying on one file system so that
# nothing is copied. `$2` is the name of rollgate's state directory if that is inside `$1`, or else empty.
# Prints `whole PATH` to rename the directory, or `contents PATH` to move its entries. The destination is
# PATH.SUFFIX. For example, with /srv/data:
#
#   mount point, or /srv is unwritable   contents /srv/data/.rollgate/data
#   link to /disk/pg                     contents /disk/pg
#   contains the state directory         contents /srv/data
#   otherwise                            whole /srv/data
#
# A path that cannot be resolved or is a dangling symbolic link is rejected.
real=$(readlink -f "$1") && { [ -e "$1" ] || [ ! -L "$1" ]; } || { echo "could not resolve path $1" >&2; exit 1; }
# With an unwritable parent or a mount point, the destination must be inside the directory. A link's target
# and a directory with state files must stay in place, so their entries move to a sibling.
if [ ! -w "${real%/*}/" ] || mountpoint -q "$real"; then echo "contents $1/.rollgate/${1##*/}"
elif [ -L "$1" ] || [ -n "$2" ]; then echo "contents $real"
else echo "whole $1"; fi
