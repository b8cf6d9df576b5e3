# Usage: expose.sh DATA_DIRECTORY SYSTEM_IDENTIFIER [GATE_SETTINGS]
#
# Installs the configuration in the converted data, and moves the data to where the node's service can start it.
# The primary's login gate is on disk before the move.
# shellcheck disable=SC2154
. ./work.sh
lock_state; require_decision none
if has exposed && [ ! -d "$build_dir" ]; then exit 0; fi
system_id=$(control_value "$new_bin" "$build_dir" 'Database system identifier')
[ "$system_id" = "$1" ] || fail "the converted data has system identifier $system_id, expected $1"
cd "$build_dir" && cp -a --remove-destination "$work_dir/config/." . && chmod --reference="$fenced_dir" . || exit
printf %s "${2:-}" >>postgresql.auto.conf && cp global/pg_control "$work_dir/" || exit
flush_listed find "$work_dir/config" -mindepth 1 ! -type l -printf './%P\n' && flush . "$work_dir/pg_control" "$work_dir" || exit
remove_placeholder "$new_data"; record exposed; move_directory "$build_dir" "$new_data"
