# Usage: rest.sh DATA_DIRECTORY
#
# Stops the shadow, the private standby on a node's inactive storage, and prints the earliest LSN at which
# that storage is consistent. storage.ts runs this before a validation, and if the shadow must not run after
# a cutover.
. ./shadow.sh
stop_server "$inactive"
control_value "$bin" "$inactive" 'Minimum recovery ending location'
