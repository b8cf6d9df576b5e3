# Runs a command if a file still has the expected content. `replaceIfUnchanged` uses this to update the run
# lock.
# Arguments: the file, the content, then the command. Descriptors 3 and 4 are the fencing token file, which
# serves as a mutex. Exits with 44 if the content differs, and with 74 if locking fails.
# This shell holds the mutex until the command exits. The command does not inherit the descriptors.
file=$1 expected_content=$2; shift 2
. ../records/fencing-token.sh
lock_token || exit 74
require_content "$file" "$expected_content"
"$@" 3<&- 4>&-
# Without this line, a shell may replace itself with its last command, which would release the lock early.
exit
