# Puts the files of one version where the service expects them, or resumes an interrupted attempt. Called by switch.ts.
# `server` is the status of the other version's server. The configuration files are empty strings unless the node
# has Debian's layout, in which a cluster without postgresql.conf can be neither started nor selected by `psql`.
. ../../clone/state.sh
version=$2 server=$3 state_dir=$4 from=$5 old_data=$6 retired_data=$7 staged_data=$8 old_config=$9
rename() { [ ! -e "$2" ] && mv "$1" "$2" && flush "${2%/*}/" || fail "could not rename $1 to $2"; }
require_stopped() { [ "$server" = stopped ] || fail "the server must be stopped, but its status is $server"; }
holds_old_data() { [ "$(read_state "$old_data/PG_VERSION")" = "$from" ]; }
cd / || exit

if [ "$version" = new ]; then
  if ! has_state "$state_dir/switched"; then
    require_stopped
    [ -d "$staged_data" ] || fail "$staged_data does not exist"
    write_state "$state_dir/switched" yes
  fi
  if [ -e "$old_config" ]; then rename "$old_config" "$old_config.rollgate-old"; fi
  if [ "$retired_data" = "$old_data" ] || [ ! -d "$staged_data" ]; then exit 0; fi
  if holds_old_data; then require_stopped; rename "$old_data" "$retired_data"; fi
  rename "$staged_data" "$old_data"
else
  if [ "$retired_data" = "$old_data" ]; then require_stopped
  elif [ -e "$retired_data/PG_VERSION" ]; then
    if [ -e "$old_data" ]; then require_stopped; rename "$old_data" "$staged_data"; fi
    rename "$retired_data" "$old_data"
  fi
  holds_old_data || fail "$retired_data no longer contains the data of version $from"
  if [ -n "$old_config" ] && [ ! -e "$old_config" ]; then rename "$old_config.rollgate-old" "$old_config"; fi
fi
