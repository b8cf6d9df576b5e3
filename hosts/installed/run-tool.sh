# `$1` the data directory, `$2` after how many seconds it is ended, which must be done here: it would go on without its connection.
# `$3` its input, then its environment, `--`, and the program.
# A node that is yet to be filled may have no directory, nor one above it.
place=$1; until [ -e "$place" ] || [ -L "$place" ]; do place=$(dirname "$place"); done
cd "$place" && seconds=$2 && input=$3 && shift 3 || exit
while [ "$1" != -- ]; do export "${1?}"; shift; done; shift
printf %s "$input" | timeout -k 1 "$seconds" "$@"
