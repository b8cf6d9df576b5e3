# Changes what is installed: `logged COMMAND`, as which the script ends. It goes on over there when the connection is lost; the next
# one waits until it has ended, for up to `$1` seconds, so that two never work at once. Then follows what `as-owner-claims.sh` needs.
trap '' HUP
# Whoever may read a file may lock it.
lock=$HOME/.rollgate-lock; (umask 077; : >>"$lock") || exit 1
exec 4<"$lock" && flock -w "$1" 4 || { echo 'timed out waiting for an earlier installation to finish' >&2; exit 1; }
shift
. ../as-owner-claims.sh
# Into a file: a pipe that nobody reads any more would end it in the middle.
log=$(mktemp) || exit 1
logged() {
  if ("$@") >"$log" 2>&1 4<&-; then code=0; else code=1; fi
  tail -n 20 "$log"; rm -f "$log"; exit $code
}
