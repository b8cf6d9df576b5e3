# `$1` the data directory, `$2` the file that the program itself writes, so that one that was started by hand is found as well.
# 44: there is none, where its owner could make one. That is not so of a disk that is not mounted.
[ -e "$1" ] || [ -L "$1" ] || [ ! -w "${1%/*}/" ] || exit 44
[ -d "$1" ] || { echo "data directory $1 does not exist or is not accessible to the user in host.user" >&2; exit 1; }
echo "data $(readlink -f "$1")"
pid=''
if [ -e "$1/$2" ]; then read -r pid <"$1/$2"; fi
. ./describe-process.sh
