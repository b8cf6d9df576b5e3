# Opens the token file as descriptors 3 and 4 in a persistent shell, which cannot inherit them from the worker.
# Arguments: the worker's descriptor under /proc, which it opened without following links, and the file's path.
# Exits with 73, before any change, if the descriptor is not accessible or refers to another file.
# shellcheck disable=SC3013 # POSIX.1-2024 specifies `-ef`, and dash and BusyBox have long supported it.
[ "$1" -ef "$2" ] || exit 73
# shellcheck disable=SC2094 # One descriptor reads the token, and the other writes it.
exec 3<"$1" 4<>"$1"; shift 2
