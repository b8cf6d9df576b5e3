# `$1` the file of the token, `$2` our own or nothing. Its number is of one length: the new one takes the place of the old one.
. ../records/fencing-token.sh
. ./make-record.sh
if [ -n "$2" ]; then
  exec 3<>"$1" && lock_token -w 10 || { echo "could not lock rollgate's state file $1" >&2; exit 1; }
  advance_token "$2" 1<>"$1"
fi
