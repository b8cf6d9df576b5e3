# Usage: make.sh DATA_DIRECTORY LSN CHECKSUMS SERVER_OPTION...
#
# Completes a node's new storage for storage.ts. The shadow (a private standby) replays the base backup up to
# the LSN and stops. Data checksums are then enabled (CHECKSUMS is 1), disabled (0) or left unchanged
# (empty).
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). The new copy (`$inactive`) is a fresh
# base backup of the node. It is validated next against table checksums from exactly this LSN, at which the
# server options pause replay. shadow.sh consumes DATA_DIRECTORY. The state file `made` lets a retry skip the
# work.
. ./shadow.sh
position=$1 checksums=$2; shift 2
! is_cut_over || fail 'the node is already using the new storage'
[ -z "$(read_state made)" ] || exit 0
start_shadow "$@"; await_exact_lsn "$position"; stop_server "$inactive"
# pg_checksums updates the control file last, so it can be repeated.
# https://www.postgresql.org/docs/17/app-pgchecksums.html
[ "$checksums" = 1 ] && mode=--enable || mode=--disable
# Run pg_checksums only if a setting was requested and the copy does not have it yet.
[ -z "$checksums" ] || [ "$(checksum_version "$inactive")" = "$checksums" ] || "$bin/pg_checksums" "$mode" -D "$inactive/" || exit
write_state made yes
