# Usage: prepare-copy.sh DATA_DIRECTORY LSN CHECKSUMS SERVER_OPTION...
#
# Completes a node's new storage for storage.ts. The shadow (a private standby) replays the base backup up to
# the LSN and stops. Data checksums are then enabled (CHECKSUMS is 1), disabled (0) or left unchanged
# (empty).
# The server options pause replay at the LSN, because the copy is validated against table checksums from exactly there.
data_dir=$1 target_lsn=$2 checksums=$3; shift 3
. ./shadow.sh
if is_cut_over; then fail 'the node is already using the new storage'; fi
if has_state "$copies_complete_file"; then exit 0; fi
start_shadow "$@"; await_exact_lsn "$target_lsn"; stop_server "$inactive_copy"
# pg_checksums updates the control file last, so it can be repeated.
# https://www.postgresql.org/docs/17/app-pgchecksums.html
if [ -n "$checksums" ] && [ "$(checksum_version "$inactive_copy")" != "$checksums" ]; then
  if [ "$checksums" = 1 ]; then mode=--enable; else mode=--disable; fi
  "$bin_dir/pg_checksums" "$mode" -D "$inactive_copy/" || exit
fi
write_state "$copies_complete_file" yes
