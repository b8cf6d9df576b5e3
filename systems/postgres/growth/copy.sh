# A verified base backup. After the data directory: the directory of the programs, each place on another disk that the options
# name, `--`, and the options. https://www.postgresql.org/docs/17/app-pgbasebackup.html
. ./work.sh
bin=$1; shift
[ ! -e "$work/whole" ] || exit 0
discard || exit
while [ "$1" != -- ]; do printf '%s\0' "$1"; shift; done >"$work/staged"; shift
flush "$work/staged" || exit
"$bin/pg_basebackup" --pgdata "$work/copy" --checkpoint fast --no-password "$@" && touch "$work/copy/standby.signal" || exit
[ ! -x "$bin/pg_verifybackup" ] || "$bin/pg_verifybackup" --quiet "$work/copy" || exit
touch "$work/whole"
