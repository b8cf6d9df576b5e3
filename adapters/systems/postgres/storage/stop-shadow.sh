# Usage: stop-shadow.sh DATA_DIRECTORY
#
# Stops the shadow, the private standby on a node's inactive storage, and prints the earliest LSN at which
# that storage is consistent. storage.ts runs this before a validation, and if the shadow must not run after
# a cutover.
#
# A storage change moves a PostgreSQL node to another directory or changes its data checksums, by preparing a
# second copy of the data directory and swapping the two (the cutover). The inactive storage (`$inactive_copy`) is
# the copy that the node is not using. A validation compares both copies at one LSN, which cannot precede the
# printed one because replay only moves forward.
data_dir=$1
. ./shadow.sh
stop_server "$inactive_copy"
control_value "$bin_dir" "$inactive_copy" 'Minimum recovery ending location'
