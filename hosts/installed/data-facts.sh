# Measures the directory `$1` for data-directory.ts. Prints three lines: its size in bytes, the free bytes,
# and 1 if it contains data or else 0. `$2` names rollgate's state directory, which is not data. Exits with
# 44 if `$1` does not exist.
[ -e "$1" ] || [ -L "$1" ] || exit 44
cd "$1" || exit 1
du -sb --exclude=./lost+found --exclude=./.rollgate . | cut -f 1
df -B1 --output=avail . | tail -n 1
# shellcheck disable=SC2010 # Only the existence of an entry matters.
ls -A | grep -vxF -e "$2" -e .rollgate -e lost+found | head -n 1 | wc -l
