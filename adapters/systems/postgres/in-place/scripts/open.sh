# Usage: open.sh DATA_DIRECTORY GATE_NAME
#
# Records the decision to open the new version, and then removes the primary's login gate.
# shellcheck disable=SC2154
. ./work.sh
lock_state
has decision || record decision open
require_decision open
cd "$new_data" || exit
if grep -q "$1" postgresql.auto.conf; then
  cp -p "$work_dir/config/postgresql.auto.conf" postgresql.auto.conf.tmp && flush postgresql.auto.conf.tmp || exit
  mv postgresql.auto.conf.tmp postgresql.auto.conf && flush . || exit
fi
if pid=$(server_pid "$new_data"); then kill -s HUP "$pid"; fi
