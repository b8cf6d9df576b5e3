# Stores the fencing token `$2` in the file `$1`, or exits with 75 if the file has a newer token. An empty
# token skips the check. The file stays locked until the script exits. Used by data-files.ts and change.sh.
. ../records/fencing-token.sh
. ./make-state-dir.sh
if [ -n "$2" ]; then
  exec 3<>"$1" && lock_token -w 10 || { echo "could not lock rollgate's state file $1" >&2; exit 1; }
  advance_token "$2" 1<>"$1"
fi
