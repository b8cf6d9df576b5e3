# Prints a timeline history file from the WAL archive, or nothing if the archive lacks it. Run by
# archived-timelines.ts.
#
# $1 is the data directory, RESTORE is the expanded restore_command, and $2 is the path to which that command
# writes. The included file provides `as_server`. An exit code of 125 or above means that the archive could
# not be checked.
#
# This preflight check detects a timeline that another server archived, which a restarted standby would
# follow. `as_server` runs a command with the running server's environment.
. ../../server/environment.sh
cd "$1" || exit 125
fetched=$2
trap 'rm -f "$fetched"' EXIT
as_server "$RESTORE"; status=$?
# PostgreSQL also treats an exit status above 125 as a failure, and any other as a missing file.
[ "$status" -le 125 ] || exit "$status"
# Print the file only if the command succeeded and created it.
[ "$status" -ne 0 ] || [ ! -e "$fetched" ] || cat "$fetched"
