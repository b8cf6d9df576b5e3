# Tests that a binary can run on this host, for tool.ts. Arguments: the installation directory, the binary's
# relative path, then its arguments. The binary can also be directly in the directory. If it is in neither
# location, the script succeeds, because the run may not have staged the directory yet.
directory=$1 name=$2; shift 2
for binary in "$directory/$name" "$directory/${name##*/}"; do [ ! -e "$binary" ] || exec timeout 10 "$binary" "$@"; done
