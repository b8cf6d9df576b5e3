# Archives the saved segment `$2` of the server in `$1` with the command in ARCHIVE, and removes it. 44: the segment was not saved.
. ../../server/environment.sh
cd "$1" || exit
status=pg_wal/archive_status/${2##*/}
if [ ! -e "$status.done" ]; then
  [ -s "$2" ] || exit 44
  # Asynchronous pgBackRest archives only files that are marked as ready next to the given path.
  mkdir -p "${2%/*}/archive_status" && : >"${2%/*}/archive_status/${2##*/}.ready" && as_server "$ARCHIVE" || exit 1
fi
# Otherwise the server would archive it again after a promotion, which many commands reject.
[ ! -e "$status.ready" ] || mv "$status.ready" "$status.done"
rm -f "${2%/*}/archive_status/${2##*/}.ready" "$2" && find "${2%/*}" -type d -empty -delete
