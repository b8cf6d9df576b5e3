# The prelude of every script that `runInstaller` runs. An installation continues if the connection is lost,
# so a lock makes the next one wait for it. Consumes four arguments: the lock timeout in seconds, and three
# for the fencing token check.
# The including script ends with `run_logged COMMAND...`, which prints the last 20 lines of output (`$log`)
# and exits with 0 or 1.
trap '' HUP
# Keep the lock file private, because any user who can read it could lock it.
lock=$HOME/.rollgate-lock; (umask 077; : >>"$lock") || exit 1
exec 4<"$lock" && flock -w "$1" 4 || { echo 'timed out waiting for an earlier installation to finish' >&2; exit 1; }
shift
# Exit with 75 if a newer operation has stored a higher token, which may have happened during the wait.
. ../claim-as-owner.sh
# Write to a file, because a broken pipe would terminate the installation midway.
log=$(mktemp) || exit 1
run_logged() {
  # Close descriptor 4, so that a server that the installation starts does not inherit the lock.
  if ("$@") >"$log" 2>&1 4<&-; then code=0; else code=1; fi
  tail -n 20 "$log"; rm -f "$log"; exit $code
}
