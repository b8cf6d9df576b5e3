# Stores a node's paths for install.ts, and creates the parent of the new data directory.
. ../../clone/state.sh
state_dir=$2 record=$3 parent=${4%/*}
mkdir -p "$state_dir" "$parent/" && rm -f "$state_dir/switched" && flush "${state_dir%/*}/" "${parent%/*}/" || exit
write_state "$state_dir/host.json" "$record"
