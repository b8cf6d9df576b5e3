# Functions that keep a stalled worker from changing a node after another worker has taken over. Each operation
# has a higher fencing token than the previous one, and the node's token file stores the highest token seen.
. ../records/fencing-token.sh

# `ensure_parent_dir FILE` creates the directory of a state file, but not that directory's parents.
ensure_parent_dir() { if [ ! -d "${1%/*}" ]; then mkdir -m 700 "${1%/*}" || exit 1; fi; }

# `lock_token_file FILE` opens the token file as descriptor 3, and locks it until the script exits.
lock_token_file() {
  exec 3<>"$1" && lock_token -w 10 || { echo "could not lock rollgate's state file $1" >&2; exit 1; }
}

# Stores the token, or exits with 75 if the file has a newer one. An empty token skips the check.
claim_node() {
  token_file=$1 token=$2
  ensure_parent_dir "$token_file"
  [ -n "$token" ] || return 0
  lock_token_file "$token_file"
  # `advance_token` prints the token to store. `1<>` writes it without truncating the file first.
  advance_token "$token" 1<>"$token_file"
}
