# Usage: save-from-clone.sh DATA_DIRECTORY PARTIAL_CLONE
#
# Moves the files that are not PostgreSQL's out of an incomplete base backup, which Patroni deletes as a whole.
. ./work.sh
. ../../clone/data-files.sh
saved_dir=$(readlink -m "$1").rollgate-partial
(umask 077; mkdir -p "$saved_dir") && cd "$1" || exit
find . -maxdepth 1 -name '*.log' -exec mv --backup=numbered -t "$saved_dir" {} + || exit
find_operator_files '' -prune -exec mv --backup=numbered -t "$saved_dir" {} + && flush "$saved_dir" . || exit
remove_or_list "$saved_dir"
