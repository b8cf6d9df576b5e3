# Prints how the data directory `$1` is set aside, and the path that the suffix is put to. `$2` the name of the record, if that is inside.
# It is on the same file system, so that nothing is copied.
real=$(readlink -f "$1") && { [ -e "$1" ] || [ ! -L "$1" ]; } || { echo "could not resolve path $1" >&2; exit 1; }
if [ ! -w "${real%/*}/" ] || mountpoint -q "$real"; then echo "contents $1/.rollgate/${1##*/}"
elif [ -L "$1" ] || [ -n "$2" ]; then echo "contents $real"
else echo "whole $1"; fi
