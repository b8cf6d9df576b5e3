# Removes the record of an upgrade that was rolled back, and the configuration directory that copy-config.sh has
# marked as its own. Called by switch.ts.
. ../../clone/state.sh
state_dir=$2 new_config=$3
if [ -n "$new_config" ] && [ -e "$new_config/.rollgate-created" ]; then
  # Without start.conf, the cluster would start at boot, so postgresql.conf is removed first.
  rm -f "$new_config/postgresql.conf" && find "$new_config/" -mindepth 1 ! -name .rollgate-created -delete || exit
  rm -r "$new_config" && flush "${new_config%/*}" || exit
fi
rm -rf "${state_dir:?}" && flush "${state_dir%/*}/"
