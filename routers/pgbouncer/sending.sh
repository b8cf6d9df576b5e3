# Sends entries to `$primary` (`point`); those that lead to another router are left alone. The directory of a file is mostly not
# the user's to write in, so that no other file can take its place.
. ./console.sh
. ./put.sh
# Prints `t` or `f`, and fails if the server gives no answer. A login that the database fence rejects is an answer.
is_closed() {
  "$psql" -XAtq "host=$(host_of "$1") port=${1##*:} $login connect_timeout=2" -c "$closed" 2>&1 |
    sed -n 's/.*database is fenced by rollgate.*/t/; /^[tf]$/{p;q;}' | grep .
}
# A PgBouncer beside a node may be able to log in only through that node's Unix socket. Prints it, if the server at `$1` is up.
socket_instead_of() {
  [ -n "$here" ] && echo "$table" | awk '$2 ~ /^\// { print $2; exit }' | grep . &&
    "${psql%/*}/pg_isready" -q -t 1 -h "$(host_of "$1")" -p "${1##*:}"
}
takes_writes() {
  if answer=$(is_closed "$1"); then [ "$answer" = f ]; return; fi
  own_socket=$(socket_instead_of "$1") || return 1
  # Its clients are disconnected whichever other node is the primary, so it is enough to know that the local node is not.
  if [ "$(is_closed "$own_socket")" = f ]; then [ "$1" = "$here" ]; else [ "$1" != "$here" ]; fi
}
# Entries that do not lead to `$primary`; `astray 2`: where they lead.
# shellcheck disable=SC2154 # Whoever includes it sets `$primary`.
astray() {
  [ -z "$here" ] || return 0
  echo "$table" | awk -v nodes=" $nodes " -v to="$primary" -v what="${1:-1}" '
    index(nodes, " " $2 " ") && $2 != to { print $what }
  ' | sort -u
}
# What leads the entries of `$1` to `$2`, a line for each file that would change, and `stuck` for what would not; it changes nothing.
tab=$(printf '\t')
changes() {
  read_files changes "$1" "$2" | while IFS=$tab read -r kind what why; do
    if [ "$kind" = change ] && ! (: >>"$what") 2>/dev/null; then kind=stuck why="$what is not writable" what=-; fi
    echo "$kind$tab$what$tab$why"
  done
}
stuck() { grep "^stuck$tab" || true; }
plainly() { awk -F '\t' '{ printf "%s%s", (NR > 1 ? "; " : "") (length($2) > 1 || $2 == "*" ? $2 " " : ""), $3 }'; }
# What will keep entries from being sent on, whichever node takes over.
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
    # The machine itself may be at it, or another worker.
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
# Where no node that takes writes answers, of where entries lead after `point`. Nobody is sent there: clients are told of logins that
# fail, and a worker that was frozen may name the primary of before.
way() {
  [ -z "$here" ] || { takes_writes "$primary" || echo "$primary"; return; }
  for at in $(echo "$table" | awk -v nodes=" $nodes " -v to="$primary" '{ print index(nodes, " " $2 " ") ? to : $2 }' | sort -u); do
    takes_writes "$at" || echo "$at"
  done
}
