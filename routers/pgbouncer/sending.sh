# Functions that redirect PgBouncer's write entries to the address `$primary`, which the including script
# sets. console.sh describes the other variables. `redirect` edits the configuration and reloads it, or fails
# with `$reason` set. Entries that point to a load balancer are not changed. Files are overwritten in place,
# because PgBouncer's user usually cannot create files in their directory.
. ./console.sh
. ./put.sh
# Prints `t` if the server at `$1` rejects writes, or `f` if it accepts them. Fails if the server does not
# respond. A login that the database fence rejects counts as `t`.
is_closed() {
  "$psql" -XAtq "host=$(host_of "$1") port=${1##*:} $login connect_timeout=2" -c "$closed" 2>&1 |
    sed -n 's/.*database is fenced by rollgate.*/t/; /^[tf]$/{p;q;}' | grep .
}
# A PgBouncer that serves one node may be able to log in only through that node's Unix socket. Prints the
# socket's address, and succeeds if the server at `$1` is up.
socket_instead_of() {
  [ -n "$here" ] && echo "$table" | awk '$2 ~ /^\// { print $2; exit }' | grep . &&
    "${psql%/*}/pg_isready" -q -t 1 -h "$(host_of "$1")" -p "${1##*:}"
}
takes_writes() {
  if answer=$(is_closed "$1"); then [ "$answer" = f ]; return; fi
  own_socket=$(socket_instead_of "$1") || return 1
  # Clients are disconnected whichever other node is the primary, so only the local node's role matters.
  if [ "$(is_closed "$own_socket")" = f ]; then [ "$1" = "$here" ]; else [ "$1" != "$here" ]; fi
}
# Prints the entries that point to a node other than `$primary`. `misdirected 2` prints their addresses.
# shellcheck disable=SC2154 # Whoever includes it sets `$primary`.
astray() {
  [ -z "$here" ] || return 0
  echo "$table" | awk -v nodes=" $nodes " -v to="$primary" -v what="${1:-1}" '
    index(nodes, " " $2 " ") && $2 != to { print $what }
  ' | sort -u
}
# `plan_edits NAMES ADDRESS` prints the `change` and `stuck` lines of `read_files` (see entries.sh), and
# reports unwritable files as `stuck`. It changes nothing.
tab=$(printf '\t')
changes() {
  read_files changes "$1" "$2" | while IFS=$tab read -r kind what why; do
    if [ "$kind" = change ] && ! (: >>"$what") 2>/dev/null; then kind=stuck why="$what is not writable" what=-; fi
    echo "$kind$tab$what$tab$why"
  done
}
stuck() { grep "^stuck$tab" || true; }
plainly() { awk -F '\t' '{ printf "%s%s", (NR > 1 ? "; " : "") (length($2) > 1 || $2 == "*" ? $2 " " : ""), $3 }'; }
# Prints a `stuck` line for each problem that would prevent a redirect to any of the nodes.
rehearse() {
  [ -z "$here" ] || return 0
  moved=$(echo "$table" | awk -v nodes=" $nodes " 'index(nodes, " " $2 " ") { print $1 }' | sort -u)
  [ -z "$shared" ] || has "$own" /whole || echo "stuck$tab*${tab}serves databases that cannot be identified without reading the main PgBouncer configuration file"
  for n in $nodes; do changes "$moved" "$n"; done | stuck | sort -u
}
point() {
  wrong=$(astray); [ -n "$wrong" ] || return 0
  to_do=$(changes "$wrong" "$primary"); why=$(echo "$to_do" | stuck | plainly)
  [ -z "$why" ] || return 1
  while IFS=$tab read -r kind f; do
    [ -n "$f" ] || continue
    # Lock the file, because the watchdog or another worker may be editing it.
    why="$f could not be written"
    exec 7<"$f" && flock -w 5 7 && new=$(read_files text "$wrong" "$primary" "$f") || return 1
    [ "$new" = "$(cat "$f")" ] || put "$f" "$new" || return 1
    exec 7<&-
  done <<X
$to_do
X
  tell -c RELOAD; [ -n "$(astray)" ] || return 0
  why="after RELOAD, the entries still point to $(astray 2) $(for s in $sockets; do console "$s" -c RELOAD 2>&1; done)"; return 1
}
# Prints the addresses that entries would use after `redirect` but that do not accept writes. Clients must
# not be sent there: they would see login failures, and a superseded worker may name the previous primary.
way() {
  [ -z "$here" ] || { takes_writes "$primary" || echo "$primary"; return; }
  for at in $(echo "$table" | awk -v nodes=" $nodes " -v to="$primary" '{ print index(nodes, " " $2 " ") ? to : $2 }' | sort -u); do
    takes_writes "$at" || echo "$at"
  done
}
