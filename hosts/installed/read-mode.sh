# Prints the mode file `$1` of the data directory `$2`, for mode.ts. Exits with 44 if the file does not
# exist, and with 45 if it is not a readable regular file. Exits with 1 if the parent of the data directory
# is missing, because the file may then be on an unmounted disk.
#
# The mode file is a JSON record of the node's progress in forming or joining a cluster. A node without one
# counts as standalone, so an inaccessible file must not be reported as absent.
cd "${2%/*}/" || exit 1
# The file's own directory is created on first use. If it exists, it must be accessible.
[ ! -e "${1%/*}" ] || cd "${1%/*}" || exit 1
[ -e "$1" ] || [ -L "$1" ] || exit 44
[ -f "$1" ] && [ ! -L "$1" ] && cat "$1" || exit 45
