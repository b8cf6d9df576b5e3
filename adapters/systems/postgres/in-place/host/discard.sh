# Removes the record of an upgrade that was rolled back, and the configuration directory that copy-config.sh has
# marked as its own. Files that were added or edited there are kept. Called by switch.ts.
. ../../clone/state.sh
. ../scripts/keep.sh
state_dir=$2 new_config=$3
if [ -n "$new_config" ] && [ -e "$new_config/.rollgate-created" ]; then
  remove_copies "$new_config" "$state_dir/config"
  # Debian's tools regard every directory with a postgresql.conf as a cluster, which starts at boot without start.conf.
  if [ -e "$new_config/postgresql.conf" ]; then mv "$new_config/postgresql.conf" "$new_config/postgresql.conf.rollgate-unused" || exit; fi
  flush "$new_config" && rm -f "$new_config/start.conf" "$new_config/.rollgate-created" || exit
  vacate "$new_config"; flush "${new_config%/*}" || exit
fi
rm -rf "${state_dir:?}" && flush "${state_dir%/*}/"
