# Usage: withdraw.sh DATA_DIRECTORY
#
# Stops everything that the conversion started, and moves the new data out of the reach of the node's service. The
# script then records whether the old data is still usable.
# shellcheck disable=SC2154
. ./build.sh
require_decision rollback
if has withdrawn; then exit 0; fi
# An unresponsive standby or archiver can delay a shutdown indefinitely, but its checkpoint is written before that.
while server_pid "$old_data" >/dev/null && grep -qs '^stopping' "$old_data/postmaster.pid"; do
  if [ "$(control_value "$old_bin" "$old_data" 'Database cluster state')" = 'shut down' ]; then stop_server "$old_data" QUIT; else sleep 0.1; fi
done
if has exposed; then
  [ -d "$build_dir" ] || [ ! -d "$new_data" ] || move_directory "$new_data" "$build_dir"
  leave_placeholder "$new_data" "$build_dir"; stop_server "$build_dir" QUIT
fi
stop_private_servers
if [ "$mode" = link ] && has exposed && was_started "$build_dir"; then record withdrawn unusable; else record withdrawn intact; fi
