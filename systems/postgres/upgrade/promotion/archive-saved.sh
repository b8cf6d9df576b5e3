# Archives a WAL segment that save-unarchived.sh copied, and removes the copy. Run by unarchived.ts.
#
# $1 is the data directory, $2 the path of the copy, and ARCHIVE the expanded archive_command. The included
# file provides `as_server`. Prints nothing. Exits with 44 if the segment was not saved, and with 1 if
# archiving fails.
#
# After a switchover, the previous primary is a standby and no longer archives the WAL that it wrote, so its
# remaining segments were copied aside. `as_server` runs a command with the server's environment. `${2##*/}`
# is the segment name, and `${2%/*}` the directory of the copies.
. ../../server/environment.sh
cd "$1" || exit
status=pg_wal/archive_status/${2##*/}
if [ ! -e "$status.done" ]; then
  # An empty file stands for a segment that could not be copied.
  [ -s "$2" ] || exit 44
  # Asynchronous pgBackRest archives only files that are marked as ready next to the given path.
  mkdir -p "${2%/*}/archive_status" && : >"${2%/*}/archive_status/${2##*/}.ready" && as_server "$ARCHIVE" || exit 1
fi
# If the original is still marked as ready, mark it as done. Otherwise the server would archive it again
# after a promotion, which many commands reject.
[ ! -e "$status.ready" ] || mv "$status.ready" "$status.done"
rm -f "${2%/*}/archive_status/${2##*/}.ready" "$2" && find "${2%/*}" -type d -empty -delete
