# What lies on the machine of a node that joins, a line each, with tabs. After the data directory: for each tablespace of the primary
# its link and where that leads there. A node keeps the places that it has had.
. ./work.sh
say() { (IFS=$(printf '\t'); printf '%s\n' "$*"); }
say own "$own"
place() {
  real=$(readlink -m "$2"); above=${real%/*}/
  if [ ! -w "$above" ]; then how=unwritable; elif mountpoint -q "$real"; then how=mounted; else how=free; fi
  entries=$(find "$real" -mindepth 1 -maxdepth 1 2>/dev/null | wc -l)
  say place "$1" "$real" "$3" "$how" "$entries" "$(stat -c %d "$above")" "$(df -B1 --output=avail "$above" | tail -n 1)"
}
place . "$data" own
[ ! -L "$own/pg_wal" ] || place pg_wal "$own/pg_wal" own
while [ $# -gt 0 ]; do
  if [ -L "$own/$1" ]; then place "$1" "$own/$1" own; else place "$1" "$2" new; fi
  shift 2
done
