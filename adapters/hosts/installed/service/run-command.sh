# Runs a custom start or stop command for service.ts, prints its last 20 lines, and exits with 0 or 1. The
# output goes to a file, so that a server started in the background does not hold the connection open.
log=$(mktemp) || exit 1
"$@" >"$log" 2>&1; code=$?
# The command's own exit code is dropped, because 75 would be read as a superseded operation.
tail -n 20 "$log"; rm -f "$log"; [ $code = 0 ]
