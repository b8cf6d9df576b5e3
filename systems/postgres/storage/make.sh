# Bring the copy to the position `$2`, with checksums as `$3` says: 1, 0 or nothing. Then the settings of the second server.
. ./shadow.sh
position=$1 checksums=$2; shift 2
! is_cut_over || fail 'the node is already using the new storage'
[ -z "$(read_state made)" ] || exit 0
start_shadow "$@"; await_exact_lsn "$position"; stop_server "$other"
# It changes the control file last, and can be run again: https://www.postgresql.org/docs/17/app-pgchecksums.html
[ "$checksums" = 1 ] && mode=--enable || mode=--disable
[ -z "$checksums" ] || [ "$(checksums_of "$other")" = "$checksums" ] || "$bin/pg_checksums" "$mode" -D "$other/" || exit
write_state made yes
