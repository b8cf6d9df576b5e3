# How the node's user logs in for replication on the node itself. `$2` keep or try, `$3` the system identifier, `$4` the file with the
# password for its upstream, or nothing, `$5` the host of that, then connections. Prints the number of the first that works.
. ./places.sh
keep=$1 identity=$2 file=${3:-$(given PGPASSFILE)} upstream=$4; shift 4
[ -n "$file" ] || file=$(given HOME | grep . || getent passwd "$(id -u)" | cut -d : -f 6)/.pgpass
cd "$data" && PGPASSFILE=$(mktemp "$data.rollgate-password.XXXXXX") || exit
trap 'rm -f "$PGPASSFILE"' EXIT; export PGPASSFILE
# A role has one password on all nodes, and Patroni writes it down for the leader alone.
password=${PGPASSWORD:-$(given PGPASSWORD)}; unset PGPASSWORD
[ -z "$password" ] || printf '%s\n' "$password" | sed 's/[\\:]/\\&/g; s/^/*:*:*:*:/' >"$PGPASSFILE"
[ ! -r "$file" ] || { cat "$file"; echo; grep -F -- "$upstream:" "$file" | sed -nE 's/^([^:#\\]|\\.)*:[^:]*:/*:*:/p'; } >>"$PGPASSFILE"
number=0
for connection; do
  if "$bin/psql" -XwAt -d "$connection dbname=replication replication=true" -c IDENTIFY_SYSTEM | grep -q "^$identity|"; then
    [ "$keep" != keep ] || mv "$PGPASSFILE" "$work/password" || exit
    echo "$number"; exit
  fi
  number=$((number + 1))
done
exit 1
