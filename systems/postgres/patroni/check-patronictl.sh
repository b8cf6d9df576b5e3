# A preflight check, run by patronictl.ts. Exits with 0 if patronictl reaches the DCS and the REST API, as
# the watchdog requires, and prints the configuration lines that define callbacks.
#
# Arguments: $1 is the data directory, $2 the Patroni scope, and $3 the member name. The first included file
# provides `ctl`.
#
# `ctl` runs patronictl with the running Patroni's configuration. The watchdog is a timer on this host that
# ends Patroni's maintenance mode if the worker crashes during a switchover.
. ./patronictl.sh
output=$(ctl version "$2" "$3") || exit
# The output has a line "MEMBER: Patroni VERSION" only if the member's REST API responded.
echo "$output" | grep -q ': Patroni' || { echo "$output" >&2; exit 1; }
. ./print-callbacks.sh
