# Mark the machine while it has no data. After the data directory: the mark, the programs of both versions, the role of rollgate, and
# the directories of tablespaces.
. ./work.sh
if [ -z "$(read_state mark)" ]; then
  mark=$1 former=$2 later=$3 user=$4; shift 4
  for place in "$data" "$@"; do is_empty "$place" || fail "$place is not empty"; done
  mkdir -p "${work%/*}" && (umask 077; mkdir -p "$work") || exit
  write_state former "$former"; write_state later "$later"; write_state user "$user"; write_state places "$(printf '%s\n' "$@")"; write_state mark "$mark"
elif [ "$(read_state mark)" != "$1" ]; then fail "$work belongs to a different major upgrade: $(read_state mark)"; fi
