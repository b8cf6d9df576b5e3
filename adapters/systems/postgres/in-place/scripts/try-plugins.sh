# Usage: try-plugins.sh DATA_DIRECTORY LOAD_STATEMENT...
#
# Loads the output plugins in the empty new cluster.
# shellcheck disable=SC2154
. ./work.sh
lock_state; require_decision none
has fenced || printf '%s\n' "$@" | "$new_bin/postgres" --single -D "$build_dir" -c config_file="$work_dir/new.conf" -c exit_on_error=on -c log_checkpoints=off template1 >/dev/null
