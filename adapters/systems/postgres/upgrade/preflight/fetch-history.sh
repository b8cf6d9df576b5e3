# Prints a timeline history file from the WAL archive, or nothing if the archive lacks it. archived-timelines.ts
# uses this to detect a timeline that another server archived, which a restarted standby would follow.
#
# An exit code of 125 or above means that the archive could not be checked.
data_dir=$1 restored_file=$2 restore_command=$RESTORE
. ../../server/environment.sh
cd "$data_dir" || exit 125
trap 'rm -f "$restored_file"' EXIT
with_server_environment "$restore_command"; status=$?
# PostgreSQL also treats an exit status above 125 as a failure, and any other as a missing file.
if [ "$status" -gt 125 ]; then exit "$status"; fi
if [ "$status" -eq 0 ] && [ -e "$restored_file" ]; then cat "$restored_file"; fi
