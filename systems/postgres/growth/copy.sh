# A verified base backup. After the data directory: the directory of the programs, each place on another disk that the options
# name, `--`, and the options.
. ./work.sh
. ../clone/base-backup.sh
bin=$1; shift
[ ! -e "$work/whole" ] || exit 0
discard || exit
while [ "$1" != -- ]; do printf '%s\0' "$1"; shift; done >"$work/staged"; shift
flush "$work/staged" || exit
base_backup "$bin" "$work/copy" "$@"
touch "$work/whole"
