# Usage: decide-rollback.sh DATA_DIRECTORY IS_ONLY_COPY
#
# Records the decision to roll back unless that is impossible, and prints the resulting decision. If the linked
# files are the only copy of the old data, starting the new version is the point of no return.
# shellcheck disable=SC2154
. ./work.sh
lock_state
if ! has decision && [ "$1" = true ] && has exposed; then
  if [ ! -d "$build_dir" ]; then
    if was_started "$new_data"; then echo open; exit; fi
    move_directory "$new_data" "$build_dir"
  fi
  # The service may have started the server between the check and the move.
  if was_started "$build_dir"; then move_directory "$build_dir" "$new_data"; echo open; exit; fi
fi
has decision || record decision rollback
read_state "$state/decision"
