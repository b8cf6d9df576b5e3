# Prints the timeline history file that the command in RESTORE fetches, or nothing if the archive lacks it.
# `$1` is the data directory, and `$2` is the path that the command writes to.
. ../../server/environment.sh
cd "$1" || exit 125
fetched=$2
trap 'rm -f "$fetched"' EXIT
as_server "$RESTORE"; status=$?
# PostgreSQL also treats an exit status above 125 as a failure, and any other as a missing file.
[ "$status" -le 125 ] || exit "$status"
[ "$status" -ne 0 ] || [ ! -e "$fetched" ] || cat "$fetched"
