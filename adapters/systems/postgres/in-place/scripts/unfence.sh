# Usage: unfence.sh DATA_DIRECTORY
#
# Moves the old data back to where the node's service can start it, and prints any warnings.
# shellcheck disable=SC2154
. ./build.sh
. ./slots.sh
lock_state; require_decision rollback
[ "$(read_state "$state/withdrawn")" = intact ] || fail 'the new version may have changed the linked files'
# shellcheck disable=SC2119 # The function sets its own arguments.
if [ -d "$fenced_dir" ] && has promoted; then create_slots_on_spare; fi
if [ -d "$fenced_dir" ]; then enable_old_data; remove_placeholder "$old_data"; move_directory "$fenced_dir" "$old_data"; fi
record unfenced
