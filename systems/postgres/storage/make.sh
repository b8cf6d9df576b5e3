# Usage: make.sh DATA_DIRECTORY LSN CHECKSUMS SERVER_OPTION...
#
# Completes a node's new storage for storage.ts. The shadow (a private standby) replays the base backup up to
# the LSN and stops. Data checksums are then enabled (CHECKSUMS is 1), disabled (0) or left unchanged
# (empty).
. ./shadow.sh
position=$1 checksums=$2; shift 2
! is_cut_over || fail 'the node is already using the new storage'
[ -z "$(read_state made)" ] || exit 0
start_shadow "$@"; await_exact_lsn "$position"; stop_server "$inactive"
# pg_checksums updates the control file last, so it can be repeated.
# https://www.postgresql.org/docs/17/app-pgchecksums.html
[ "$checksums" = 1 ] && mode=--enable || mode=--disable
[ -z "$checksums" ] || [ "$(checksum_version "$inactive")" = "$checksums" ] || "$bin/pg_checksums" "$mode" -D "$inactive/" || exit
write_state made yes
