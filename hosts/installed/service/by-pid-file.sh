# Finds the server through its own PID file, which also works if it was started manually. Called by run.ts.
# Arguments: the data directory and the name of the PID file. Prints `data REAL_PATH`, followed by the output
# of describe-process.sh. Exits with 44 if the data directory is missing but could be created. If its parent
# is missing or unwritable, as with an unmounted disk, the script exits with 1.
[ -e "$1" ] || [ -L "$1" ] || [ ! -w "${1%/*}/" ] || exit 44
[ -d "$1" ] || { echo "data directory $1 does not exist or is not accessible to the user in host.user" >&2; exit 1; }
echo "data $(readlink -f "$1")"
pid=''
if [ -e "$1/$2" ]; then read -r pid <"$1/$2"; fi
. ./describe-process.sh
