# `$1` the data directory, `$2` after how many seconds it is ended, which must be done here: it would go on without its connection.
# `$3` its input, then its environment, `--`, and the program.
# A node that is yet to be filled may have no directory.
if [ -e "$1" ] || [ -L "$1" ]; then cd "$1"; else cd "${1%/*}/"; fi && seconds=$2 && input=$3 && shift 3 || exit
while [ "$1" != -- ]; do export "${1?}"; shift; done; shift
printf %s "$input" | timeout -k 1 "$seconds" "$@"
