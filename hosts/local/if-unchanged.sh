# Runs a command if the file `$1` still has the content `$2`, while the token file (descriptor 3) is locked. 44: the content differs.
. ./compare.sh
lock_token
found=$([ ! -e "$1" ] || cat "$1") || exit 1
[ "$found" = "$(printf '%s' "$2")" ] || exit 44
shift 2
"$@" 3<&- 4>&-
