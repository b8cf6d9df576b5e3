# Usage: log-in.sh DATA_DIRECTORY keep|try SYSTEM_IDENTIFIER PASSFILE UPSTREAM_HOST CONNINFO...
#
# Finds a replication connection from a node's host to the node itself, for shadow.ts. Prints the zero-based
# index of the first CONNINFO that works, or exits with 1. Passwords come from `$PGPASSWORD`, the server's
# environment, and PASSFILE, which defaults to the server's. With `keep`, they are saved in `$work_dir/password`
# (see layout.sh).
# `try` is for preflight checks. UPSTREAM_HOST is the host in the node's `primary_conninfo`.
data_dir=$1 mode=$2 system_id=$3 passfile=$4 upstream_host=$5; shift 5
. ./layout.sh
[ -n "$passfile" ] || passfile=$(server_env PGPASSFILE)
[ -n "$passfile" ] || passfile=$(server_env HOME | grep . || getent passwd "$(id -u)" | cut -d : -f 6)/.pgpass
cd "$data_dir" && PGPASSFILE=$(mktemp "$data_dir.rollgate-password.XXXXXX") || exit
trap 'rm -f "$PGPASSFILE"' EXIT; export PGPASSFILE
# Build a temporary password file. An explicit password comes first, escaped, in an entry that matches
# everything.
password=${PGPASSWORD:-$(server_env PGPASSWORD)}; unset PGPASSWORD
if [ -n "$password" ]; then printf '%s\n' "$password" | sed 's/[\\:]/\\&/g; s/^/*:*:*:*:/' >"$PGPASSFILE"; fi
# Append PASSFILE if it is readable. Patroni stores the password only for the leader's host. It is the same on
# all nodes, so repeat that entry with wildcards for the host and port.
if [ -r "$passfile" ]; then { cat "$passfile"; echo; grep -F -- "$upstream_host:" "$passfile" | sed -nE 's/^([^:#\\]|\\.)*:[^:]*:/*:*:/p'; } >>"$PGPASSFILE"; fi
index=0
for connection; do
  # The system identifier rules out a server of another cluster at this address.
  if "$bin_dir/psql" -XwAt -d "$connection dbname=replication replication=true" -c IDENTIFY_SYSTEM | grep -q "^$system_id|"; then
    if [ "$mode" = keep ]; then mv "$PGPASSFILE" "$work_dir/password" || exit; fi
    echo "$index"; exit
  fi
  index=$((index + 1))
done
exit 1
