# Stores the fencing token `$2` in the file `$1`, or exits with 75 if the file has a newer token. An empty
# token skips the check. The file stays locked until the script exits. Used by data-files.ts and change.sh.
#
# The token increases with each operation, so a stalled worker cannot change the node after another has taken
# over.
. ../records/fencing-token.sh
. ./make-state-dir.sh
if [ -n "$2" ]; then
  # `lock_token` locks descriptor 3, and waits for up to 10 seconds.
  exec 3<>"$1" && lock_token -w 10 || { echo "could not lock rollgate's state file $1" >&2; exit 1; }
  # `advance_token` reads the stored token from descriptor 3 and prints the new one. `1<>` writes that output
  # to the file without truncating it first.
  advance_token "$2" 1<>"$1"
fi
