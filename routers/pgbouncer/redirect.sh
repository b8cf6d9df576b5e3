# Functions that redirect PgBouncer's write entries to the address `$primary`, which the including script
# sets. console.sh describes the other variables. `redirect` edits the configuration and reloads it, or fails
# with `$reason` set. Entries that point to a load balancer are not changed. Files are overwritten in place,
# because PgBouncer's user usually cannot create files in their directory.
#
# Write entries are the [databases] entries that follow the primary. `refresh` sets `$table`, which has a line
# `NAME HOST:PORT ...` for each. `$local_node` is set if this instance serves only that node.
#
#   $local_node   HOST:PORT                      edited          must accept writes
#   empty         one of `$nodes`                to `$primary`   `$primary`
#   empty         any other (a load balancer)    no              HOST:PORT
#   set           any                            no              `$primary`
#
# The database fence rejects logins on the inactive cluster of a major upgrade. `| grep .` makes a pipeline
# fail if it prints nothing.
. ./console.sh
. ./put.sh
# Prints `t` if the server at `$1` rejects writes, or `f` if it accepts them. Fails if the server does not
# respond. A login that the database fence rejects counts as `t`.
rejects_writes() {
  "$psql" -XAtq "host=$(host_of "$1") port=${1##*:} $login connect_timeout=2" -c "$rejects_writes_sql" 2>&1 |
    sed -n 's/.*database is fenced by rollgate.*/t/; /^[tf]$/{p;q;}' | grep .
}
# A PgBouncer that serves one node may be able to log in only through that node's Unix socket. Prints the
# socket's address, and succeeds if the server at `$1` is up.
socket_instead_of() {
  [ -n "$local_node" ] && echo "$table" | awk '$2 ~ /^\// { print $2; exit }' | grep . &&
    "${psql%/*}/pg_isready" -q -t 1 -h "$(host_of "$1")" -p "${1##*:}"
}
accepts_writes() {
  if rejects=$(rejects_writes "$1"); then [ "$rejects" = f ]; return; fi
  local_socket=$(socket_instead_of "$1") || return 1
  # Clients are disconnected whichever other node is the primary, so only the local node's role matters.
  if [ "$(rejects_writes "$local_socket")" = f ]; then [ "$1" = "$local_node" ]; else [ "$1" != "$local_node" ]; fi
}
# Prints the entries that point to a node other than `$primary`. `misdirected 2` prints their addresses.
# shellcheck disable=SC2154 # The including script sets `$primary`.
misdirected() {
  [ -z "$local_node" ] || return 0
  echo "$table" | awk -v nodes=" $nodes " -v to="$primary" -v column="${1:-1}" '
    index(nodes, " " $2 " ") && $2 != to { print $column }
  ' | sort -u
}
# `plan_edits NAMES ADDRESS` prints the `change` and `stuck` lines of `read_files` (see entries.sh), and
# reports unwritable files as `stuck`. It changes nothing.
tab=$(printf '\t')
plan_edits() {
  read_files changes "$1" "$2" | while IFS=$tab read -r kind subject reason; do
    if [ "$kind" = change ] && ! (: >>"$subject") 2>/dev/null; then kind=stuck reason="$subject is not writable" subject=-; fi
    echo "$kind$tab$subject$tab$reason"
  done
}
stuck() { grep "^stuck$tab" || true; }
format_reasons() { awk -F '\t' '{ printf "%s%s", (NR > 1 ? "; " : "") (length($2) > 1 || $2 == "*" ? $2 " " : ""), $3 }'; }
# Prints a `stuck` line for each problem that would prevent a redirect to any of the nodes.
check_redirect() {
  [ -z "$local_node" ] || return 0
  moved=$(echo "$table" | awk -v nodes=" $nodes " 'index(nodes, " " $2 " ") { print $1 }' | sort -u)
  # If the fallback `*` serves a write entry, the main file must have been read (`/whole` in `$declared`).
  [ -z "$uses_fallback" ] || has "$declared" /whole || echo "stuck$tab*${tab}serves databases that cannot be identified without reading the main PgBouncer configuration file"
  for node in $nodes; do plan_edits "$moved" "$node"; done | stuck | sort -u
}
redirect() {
  wrong=$(misdirected); [ -n "$wrong" ] || return 0
  edits=$(plan_edits "$wrong" "$primary"); reason=$(echo "$edits" | stuck | format_reasons)
  [ -z "$reason" ] || return 1
  # The loop reads a here-document instead of a pipe, so that `return` and `$reason` apply to this shell.
  while IFS=$tab read -r kind f; do
    [ -n "$f" ] || continue
    # Lock the file, because the watchdog or another worker may be editing it.
    reason="$f could not be written"
    exec 7<"$f" && flock -w 5 7 && new=$(read_files text "$wrong" "$primary" "$f") || return 1
    [ "$new" = "$(cat "$f")" ] || put "$f" "$new" || return 1
    exec 7<&-
  done <<X
$edits
X
  refresh -c RELOAD; [ -n "$(misdirected)" ] || return 0
  # `refresh` discards errors, so repeat the RELOAD to include its message.
  reason="after RELOAD, the entries still point to $(misdirected 2) $(for socket in $sockets; do console "$socket" -c RELOAD 2>&1; done)"; return 1
}
# Prints the addresses that entries would use after `redirect` but that do not accept writes. Clients must
# not be sent there: they would see login failures, and a superseded worker may name the previous primary.
unwritable_targets() {
  [ -z "$local_node" ] || { accepts_writes "$primary" || echo "$primary"; return; }
  for at in $(echo "$table" | awk -v nodes=" $nodes " -v to="$primary" '{ print index(nodes, " " $2 " ") ? to : $2 }' | sort -u); do
    accepts_writes "$at" || echo "$at"
  done
}
