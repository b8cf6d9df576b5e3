# Usage: copy.sh DATA_DIRECTORY BINDIR [STAGING_DIRECTORY...] -- PG_BASEBACKUP_OPTION...
#
# Takes a verified base backup for a joining node into `$work/copy`, unless one is complete. directory.ts
# runs this as a background job. The staging directories for WAL and tablespaces are recorded first, so that
# `discard` (work.sh) can remove a partial backup.
#
# A joining node is a new or rebuilt replica. work.sh consumes DATA_DIRECTORY, and sets `$work` to a working
# directory next to it. `flush` calls fsync, and `base_backup` exits on failure.
. ./work.sh
. ../clone/base-backup.sh
bin=$1; shift
# The marker `whole` means that an earlier attempt completed the backup.
[ ! -e "$work/whole" ] || exit 0
discard || exit
# Save the arguments before `--` as a NUL-separated list, which leaves only the pg_basebackup options.
while [ "$1" != -- ]; do printf '%s\0' "$1"; shift; done >"$work/staged"; shift
flush "$work/staged" || exit
base_backup "$bin" "$work/copy" "$@"
touch "$work/whole"
