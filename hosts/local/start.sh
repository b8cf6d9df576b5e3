# Wait for the word on our input, compare, and become the program: its number is known, and written down, before it runs.
# https://pubs.opengroup.org/onlinepubs/9799919799/utilities/V3_chap02.html#tag_19_22 (exec)
# `$1` the file of the token, `$2` our own or nothing, then the program.
. ../records/fencing-token.sh
read -r _ || exit 75
if [ -n "$2" ]; then exec 3<"$1" && lock_token || exit 74; check_token "$2"; exec 3<&-; fi
shift 2
exec "$@" </dev/null
