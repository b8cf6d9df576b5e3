# Copies the WAL segments that the stopped server in `$1` has not archived into the directory `$2`. A segment that cannot be copied, or
# that exceeds the count `$3`, is recorded as an empty file.
. ../../../../shell/flush.sh
cd "$1" && umask 077 || exit
left=$3
for status in pg_wal/archive_status/????????????????????????.ready; do
  name=${status##*/}; name=${name%.ready}; left=$((left - 1))
  [ -e "pg_wal/$name" ] && [ ! -e "$2/$name" ] || continue
  mkdir -p "$2" || exit
  if [ "$left" -lt 0 ] || ! cp "pg_wal/$name" "$2/.new"; then : >"$2/.new"; fi
  flush "$2/.new" && mv "$2/.new" "$2/$name" && flush "$2" pg_wal/ || exit
done
