# Usage: log-in.sh DATA_DIRECTORY keep|try SYSTEM_IDENTIFIER PASSFILE UPSTREAM_HOST CONNINFO...
#
# Finds a replication connection from a node's host to the node itself, for shadow.ts. Prints the zero-based
# index of the first CONNINFO that works, or exits with 1. Passwords come from `$PGPASSWORD`, the server's
# environment, and PASSFILE, which defaults to the server's. With `keep`, they are saved in `$work/password`
# (see layout.sh).
#
# A storage change uses the connection to copy the node's data directory and keep the copy current. `try` is
# for preflight checks. UPSTREAM_HOST is the host in the node's `primary_conninfo`. layout.sh consumes
# DATA_DIRECTORY (`$data`), and `server_env NAME` prints a variable from the postmaster's environment.
. ./layout.sh
keep=$1 identity=$2 file=${3:-$(server_env PGPASSFILE)} upstream=$4; shift 4
[ -n "$file" ] || file=$(server_env HOME | grep . || getent passwd "$(id -u)" | cut -d : -f 6)/.pgpass
cd "$data" && PGPASSFILE=$(mktemp "$data.rollgate-password.XXXXXX") || exit
trap 'rm -f "$PGPASSFILE"' EXIT; export PGPASSFILE
# Build a temporary password file. An explicit password comes first, escaped, in an entry that matches
# everything.
password=${PGPASSWORD:-$(server_env PGPASSWORD)}; unset PGPASSWORD
[ -z "$password" ] || printf '%s\n' "$password" | sed 's/[\\:]/\\&/g; s/^/*:*:*:*:/' >"$PGPASSFILE"
# Append PASSFILE if it is readable. Patroni stores the password only for the leader's host. It is the same on
# all nodes, so repeat that entry with wildcards for the host and port.
[ ! -r "$file" ] || { cat "$file"; echo; grep -F -- "$upstream:" "$file" | sed -nE 's/^([^:#\\]|\\.)*:[^:]*:/*:*:/p'; } >>"$PGPASSFILE"
number=0
for connection; do
  # The system identifier rules out a server of another cluster at this address.
  if "$bin/psql" -XwAt -d "$connection dbname=replication replication=true" -c IDENTIFY_SYSTEM | grep -q "^$identity|"; then
    [ "$keep" != keep ] || mv "$PGPASSFILE" "$work/password" || exit
    echo "$number"; exit
  fi
  number=$((number + 1))
done
exit 1
