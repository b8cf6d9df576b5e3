# Copies the WAL segments that a stopped primary has not archived. Run by unarchived.ts.
#
# $1 is the data directory, $2 the destination, and $3 the maximum number of copies. A segment that exceeds
# the limit or cannot be copied is recorded as an empty file. The included file provides `flush`. Prints
# nothing, and exits with a nonzero code if a segment cannot be recorded.
#
# This runs during a switchover, because the server would recycle these segments once it is a standby. The
# copies are archived later, and an empty file is then reported as a gap in the archive.
. ../../../../shell/flush.sh
cd "$1" && umask 077 || exit
left=$3
# The 24 wildcards match segment names, but not history or backup files.
for status in pg_wal/archive_status/????????????????????????.ready; do
  name=${status##*/}; name=${name%.ready}; left=$((left - 1))
  # Skip a segment that no longer exists (or an unmatched pattern), and one that an earlier attempt saved.
  [ -e "pg_wal/$name" ] && [ ! -e "$2/$name" ] || continue
  mkdir -p "$2" || exit
  if [ "$left" -lt 0 ] || ! cp "pg_wal/$name" "$2/.new"; then : >"$2/.new"; fi
  # `flush` calls fsync. The rename ensures that a crash cannot leave a partial copy under the final name.
  flush "$2/.new" && mv "$2/.new" "$2/$name" && flush "$2" pg_wal/ || exit
done
