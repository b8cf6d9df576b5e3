# Prints `state-of PATH` for the first of the given data directories for which rollgate has state files. The first
# path is the current data directory. The others count only if their data is gone, because another server may use them.
# shellcheck disable=SC2034 # `as_owner` reads `owner`.
owner=$1 has_sudo=$2 current=$3
shift 2

exists() { if [ "$has_sudo" = true ]; then as_owner test -e "$1"; else [ -e "$1" ]; fi; }

for path; do
  exists "$path.rollgate-token" || continue
  if [ "$path" = "$current" ] || ! exists "$path/PG_VERSION"; then echo "state-of $path"; break; fi
done
