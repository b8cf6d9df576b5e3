# Of the directory `$1` its size, the room that is left, and whether it has data. `$2` the name of the record. 44: it is not there.
[ -e "$1" ] || [ -L "$1" ] || exit 44
cd "$1" || exit 1
du -sb --exclude=./lost+found --exclude=./.rollgate . | cut -f 1
df -B1 --output=avail . | tail -n 1
# shellcheck disable=SC2010 # Only whether there is another one counts.
ls -A | grep -vxF -e "$2" -e .rollgate -e lost+found | head -n 1 | wc -l
