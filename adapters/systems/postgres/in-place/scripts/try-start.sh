# Usage: try-start.sh DATA_DIRECTORY
#
# Tests that the new primary starts with its own configuration, on a private socket. It keeps the WAL that the
# replicas need, because their slots do not exist yet.
# shellcheck disable=SC2154
. ./build.sh
lock_state; require_decision none
if has verified; then exit 0; fi
stop_server "$new_data"; exec 5>>"$work_dir/servers"; flock 5
start_server "$new_bin" "$new_data" --config_file="$new_config_file" --archive_mode=off --wal_keep_size=1TB --logging_collector=off --log_destination=stderr 6<&-
exec 6<&-
until [ "$(server_pid "$new_data")" = "$postmaster_pid" ] && grep -q '^ready' "$new_data/postmaster.pid"; do
  [ -e "/proc/$postmaster_pid/cwd" ] || fail_with_log 1 'the server exited'
  sleep 0.02
done
kill -s INT "$postmaster_pid" && wait "$postmaster_pid"
