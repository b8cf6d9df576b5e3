# Selects the cluster that starts at boot in Debian's layout, for switch.ts. `mode` is the original mode in the old
# cluster's start.conf. See pg_createcluster(1).
. ../../clone/state.sh
version=$2 mode=$3 old_config=$4 new_config=$5
set_mode() {
  [ "$mode" = auto ] && [ -e "$1" ] || return 0
  write_state "${1%/*}/start.conf" "$(read_state "${1%/*}/start.conf" | sed '/^[[:space:]]*[a-z]/d'; echo "$2")"
}
umask 022
# Disable before enabling, so that a crash cannot leave both enabled.
if [ "$version" = old ]; then
  if [ -e "${new_config%/*}/.rollgate-created" ]; then set_mode "$new_config" manual; fi
  set_mode "$old_config" auto; exit
fi
set_mode "$old_config" manual
set_mode "$new_config" auto
# Debian's `psql` and `pg_dump` wrappers would otherwise select the old cluster, which has the same port.
if [ -e "$old_config" ]; then mv "$old_config" "$old_config.rollgate-old" && flush "${old_config%/*}"; fi
