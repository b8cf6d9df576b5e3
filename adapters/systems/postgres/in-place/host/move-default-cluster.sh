# Stops the empty cluster that Debian's package has created, and renames its directories. Called by install.ts.
# shellcheck disable=SC2154
. ../../clone/state.sh
. ../../clone/data-directory.sh
. ../../clone/private-server.sh
. ./default-cluster.sh
config_dir=$2 major=$3
move_aside() { if [ -e "$1" ]; then mv -T "$1" "$1.rollgate-unused" && flush "${1%/*}/" || exit; fi; }
find_default_cluster "$config_dir" "$major" || fail "$config_dir no longer belongs to an empty cluster"
stop_server "$default_data"
# Without postgresql.conf, Debian's tools ignore the cluster. The renamed file also lets a repeated call continue.
move_aside "$config_dir/postgresql.conf"; move_aside "$default_data"; move_aside "$config_dir"
