# Usage: stop-shadow.sh DATA_DIRECTORY
#
# Stops the shadow, and prints the earliest LSN at which the inactive storage is consistent. A validation cannot
# use an earlier LSN, because replay only moves forward.
data_dir=$1
. ./shadow.sh
stop_server "$inactive_copy"
control_value "$bin_dir" "$inactive_copy" 'Minimum recovery ending location'
