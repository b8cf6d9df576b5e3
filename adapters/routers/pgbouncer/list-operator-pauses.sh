# Prints the write entries that an operator has paused. Arguments 1 to 8 are the settings in common.sh.
watchdog_name=$9 EXIT_OWN_PAUSE=73
. ./state.sh
. ./own-pause.sh

# The second check detects a pause that another worker has started in the meantime.
if may_have_paused "$watchdog_name"; then exit "$EXIT_OWN_PAUSE"; fi
# shellcheck disable=SC2119 # This script sends no additional admin commands.
refresh_state; require_all_processes_reached
if may_have_paused "$watchdog_name"; then exit "$EXIT_OWN_PAUSE"; else paused_entries | sort -u | join_lines; fi
