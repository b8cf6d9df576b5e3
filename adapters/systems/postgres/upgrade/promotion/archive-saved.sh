# Archives a WAL segment that save-unarchived.sh copied, and removes the copy. Run by unarchived.ts after a
# switchover, when the previous primary is a standby and no longer archives the WAL that it wrote.
#
# Exits with 44 if the segment was not saved, and with 1 if archiving fails.
data_dir=$1 copy=$2 archive_command=$ARCHIVE
segment=${copy##*/} copies_dir=${copy%/*}
original_status=pg_wal/archive_status/$segment copy_status=$copies_dir/archive_status/$segment
. ../../server/environment.sh
cd "$data_dir" || exit
if [ ! -e "$original_status.done" ]; then
  # An empty file stands for a segment that could not be copied.
  if [ ! -s "$copy" ]; then exit 44; fi
  # Asynchronous pgBackRest archives only files that are marked as ready next to the given path.
  mkdir -p "$copies_dir/archive_status" && : >"$copy_status.ready" || exit 1
  with_server_environment "$archive_command" || exit 1
fi
# Keep the server from archiving the segment again after a promotion, which many commands reject.
if [ -e "$original_status.ready" ]; then mv "$original_status.ready" "$original_status.done"; fi
rm -f "$copy_status.ready" "$copy" && find "$copies_dir" -type d -empty -delete
