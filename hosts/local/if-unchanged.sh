# Runs a command if the file `$1` still has the content `$2`, while the token file (descriptor 3) is locked. 44: the content differs.
. ../records/fencing-token.sh
lock_token || exit 74
require_content "$1" "$2"
shift 2
"$@" 3<&- 4>&-
