# Puts the files of one version where the service expects them, or resumes an interrupted attempt. Called by switch.ts.
# `server` is the status of the other version's server. `old_config` is empty unless the node has Debian's layout.
. ../../clone/state.sh
version=$2 server=$3 state_dir=$4 old_data=$5 retired_data=$6 staged_data=$7 old_config=$8
rename() { [ ! -e "$2" ] && mv "$1" "$2" && flush "${2%/*}/" || fail "could not rename $1 to $2"; }
require_stopped() { [ "$server" = stopped ] || fail "the server must be stopped, but its status is $server"; }
cd / || exit

if [ "$version" = new ]; then
  if ! has_state "$state_dir/switched"; then
    require_stopped
    [ -d "$staged_data" ] || fail "$staged_data does not exist"
    write_state "$state_dir/switched" yes
  fi
  if [ "$retired_data" = "$old_data" ] || [ ! -d "$staged_data" ]; then exit 0; fi
  if [ -e "$old_data" ]; then require_stopped; rename "$old_data" "$retired_data"; fi
  rename "$staged_data" "$old_data"
else
  if [ "$retired_data" = "$old_data" ]; then require_stopped
  elif [ -e "$retired_data" ]; then
    if [ -e "$old_data" ]; then require_stopped; rename "$old_data" "$staged_data"; fi
    rename "$retired_data" "$old_data"
  fi
  [ "$retired_data" = "$old_data" ] || [ -d "$staged_data" ] || fail "$retired_data no longer exists"
  # start-mode.sh may have renamed this file.
  if [ -n "$old_config" ] && [ ! -e "$old_config" ]; then rename "$old_config.rollgate-old" "$old_config"; fi
fi
