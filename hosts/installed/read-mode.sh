# `$1` the mode file, `$2` the data directory. 44: there is none, which says nothing where a disk is not mounted. 45: it is no plain file.
cd "${2%/*}/" || exit 1
[ ! -e "${1%/*}" ] || cd "${1%/*}" || exit 1
[ -e "$1" ] || [ -L "$1" ] || exit 44
[ -f "$1" ] && [ ! -L "$1" ] && cat "$1" || exit 45
