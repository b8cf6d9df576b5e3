# Sets the mode in Debian's start.conf and preserves its comments. Called by switch.ts with pairs of a configuration
# directory and a mode. See pg_createcluster(1).
. ../../clone/state.sh
umask 022
shift
while [ $# -gt 0 ]; do
  if [ -d "$1" ]; then write_state "$1/start.conf" "$(read_state "$1/start.conf" | sed '/^[[:space:]]*[a-z]/d'; echo "$2")"; fi
  shift 2
done
