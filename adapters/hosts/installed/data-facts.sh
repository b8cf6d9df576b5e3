# Measures the directory for data-directory.ts. Prints three lines: its size in bytes, the free bytes,
# and 1 if it contains data or else 0. `$state_dir_name` names rollgate's state directory, which is not data. Exits with
# 44 if the directory does not exist.
directory=$1 state_dir_name=$2
[ -e "$directory" ] || [ -L "$directory" ] || exit 44
cd "$directory" || exit 1
du -sb --exclude=./lost+found --exclude=./.rollgate . | cut -f 1
df -B1 --output=avail . | tail -n 1
# shellcheck disable=SC2010 # Only the existence of an entry matters.
ls -A | grep -vxF -e "$state_dir_name" -e .rollgate -e lost+found | head -n 1 | wc -l
