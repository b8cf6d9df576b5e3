# Creates the directory of the state file `$1` if it is missing, but not that directory's parents. Included
# by the scripts that write the fencing token or the run lock.
[ -d "${1%/*}" ] || mkdir -m 700 "${1%/*}" || exit 1
