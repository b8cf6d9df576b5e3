# Prints the mode file of the data directory, for mode.ts. Exits with 44 if the file does not
# exist, and with 45 if it is not a readable regular file. Exits with 1 if the parent of the data directory
# is missing, because the file may then be on an unmounted disk.
#
# The mode file is a JSON record of the node's progress in forming or joining a cluster. A node without one
# counts as standalone, so an inaccessible file must not be reported as absent.
mode_file=$1 data_dir=$2
cd "${data_dir%/*}/" || exit 1
# The file's own directory is created on first use. If it exists, it must be accessible.
if [ -e "${mode_file%/*}" ]; then cd "${mode_file%/*}" || exit 1; fi
if [ ! -e "$mode_file" ] && [ ! -L "$mode_file" ]; then exit 44; fi
[ -f "$mode_file" ] && [ ! -L "$mode_file" ] && cat "$mode_file" || exit 45
