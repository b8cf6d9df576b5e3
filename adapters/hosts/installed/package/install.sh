# Runs an installation script with the remaining arguments, prints its last 20 lines of output, and exits with
# 0 or 1. Exits with 75 if a newer operation has superseded this one. Called by `runInstaller`.
lock_timeout_seconds=$1 claim_script=$2 token_file=$3 token=$4 install_script=$5; shift 5

# An installation continues if the connection is lost, so a lock makes the next one wait for it. The lock file
# is private, because any user who can read it could lock it.
trap '' HUP
lock_file=${HOME-}/.rollgate-lock; (umask 077; : >>"$lock_file") || exit 1
exec 4<"$lock_file" && flock -w "$lock_timeout_seconds" 4 || { echo 'timed out waiting for an earlier installation to finish' >&2; exit 1; }

# Check the fencing token after the wait, as the user who owns its file. The word `rollgate` fills `$0`.
as_owner /bin/sh -c "$claim_script" rollgate "$token_file" "$token" || exit

# Write to a file, because a broken pipe would terminate the installation midway. The script can read that file.
INSTALL_LOG=$(mktemp) || exit 1
# Every failure exits with 1, so that an installer's own code 75 is not mistaken for a superseded operation.
# Close descriptor 4, so that a server that the installation starts does not inherit the lock.
if (eval "$install_script") >"$INSTALL_LOG" 2>&1 4<&-; then code=0; else code=1; fi
tail -n 20 "$INSTALL_LOG"; rm -f "$INSTALL_LOG"; exit $code
