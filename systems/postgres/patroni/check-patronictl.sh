# A preflight check, run by patronictl.ts. Exits with 0 if patronictl reaches the DCS and the REST API, as
# the watchdog requires, and prints the configuration lines that define callbacks.
#
# Arguments: $1 is the data directory, $2 the Patroni scope, and $3 the member name. The first included file
# provides `ctl`.
. ./patronictl.sh
output=$(ctl version "$2" "$3") || exit
echo "$output" | grep -q ': Patroni' || { echo "$output" >&2; exit 1; }
. ./print-callbacks.sh
