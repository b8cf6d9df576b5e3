# Waits for a line on standard input, checks the fencing token, and executes the server. `exec` keeps the
# process ID, so start.ts can record it before the server runs. See
# https://pubs.opengroup.org/onlinepubs/9799919799/utilities/V3_chap02.html#tag_19_22.
# Arguments: the token file, the token (empty to skip the check), then the server's command line.
# Exits with 75 if the start is withdrawn or superseded, and with 74 if locking fails.
token_file=$1 token=$2; shift 2
. ../records/fencing-token.sh
read -r _ || exit 75
if [ -n "$token" ]; then exec 3<"$token_file" && lock_token || exit 74; check_token "$token"; exec 3<&-; fi
exec "$@" </dev/null
