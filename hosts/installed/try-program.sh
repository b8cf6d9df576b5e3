# Tests that a binary can run on this host, for tool.ts. Arguments: the installation directory, the binary's
# relative path, then its arguments. The binary can also be directly in the directory. If it is in neither
# location, the script succeeds.
place=$1 name=$2; shift 2
for program in "$place/$name" "$place/${name##*/}"; do [ ! -e "$program" ] || exec timeout 10 "$program" "$@"; done
