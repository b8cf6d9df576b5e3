# Prints the paused [databases] entries that rollgate manages, whether or not rollgate paused them. The dummy
# database that stands for the fallback entry is printed as `*`. The arguments are the settings in common.sh.
# Called by `waiting` in router.ts to report blocked clients.
. ./state.sh
# shellcheck disable=SC2119 # This script sends no additional admin commands.
refresh_state; paused_entries | sed "s/^$FALLBACK_PROBE\$/*/" | sort -u | join_lines
has_paused_entries || [ -z "$unresponsive_sockets" ] || require_all_processes_reached
