# Usage: status.sh DATA_DIRECTORY [NAME VALUE]
#
# Prints the progress of a major upgrade on this target host as `name value` lines, which `HostState` in
# work.ts describes. If NAME is given and the host is reserved (has a `mark`), that state file is written
# first.
. ./work.sh
[ $# -eq 0 ] || [ -z "$(read_state mark)" ] || write_state "$1" "$2"
echo "data $(data_origin)"
for name in mark copied attempted position promoted identity logins whole condemned; do [ ! -e "$work/$name" ] || echo "$name $(read_state "$name")"; done
