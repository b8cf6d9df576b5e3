# Usage: record-slots.sh DATA_DIRECTORY RECORD VARIABLES
#
# Stores the drained logical slots: RECORD for consumers.ts, and VARIABLES for slots.sh.
# shellcheck disable=SC2154
. ./work.sh
lock_state; require_decision none
has fenced || { record slots "$1"; write_state "$work_dir/slot-variables" "$2"; }
