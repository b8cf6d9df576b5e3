# `$1` the file of the token, `$2` our own or nothing. Its number is of one length: the new one takes the place of the old one.
. ./make-record.sh
if [ -n "$2" ]; then
  exec 3<>"$1" && flock -w 10 3 || { echo "could not lock rollgate's state file $1" >&2; exit 1; }
  seen=''; read -r seen <&3
  # 75: a newer effect has begun.
  [ "${seen:-0}" -le "$2" ] || exit 75
  [ "${seen:-0}" -eq "$2" ] || printf '%015d\n' "$2" 1<>"$1"
fi
