# Asks and tells PgBouncer by its console: https://www.pgbouncer.org/usage.html#admin-console
# Each process has a console of its own, and each entry of a process a pause of its own.
#
# `$table` has a line for each entry of `$names` of each process: its name, host:port, whether it is paused, and its pool mode.
# `$names` are those of `writes`, and where one of these is served by `*`, everybody else's who is: they can only be sent on together.
. ./entries.sh
# Debian's `psql` is a script that looks for the real one, which takes 0.1 s longer.
psql=$(command -v psql)
case $(readlink -f "$psql") in '' | */pg_wrapper) for each in /usr/lib/postgresql/*/bin/psql; do ! [ -x "$each" ] || psql=$each; done ;; esac
set -f
# What every script is given first, in the order of `scriptArguments`.
# shellcheck disable=SC2034 # Not every one needs them all.
sockets=$1 port=$2 admin=$3 files=$4 writes=$5 login=$6 nodes=$7 closed=$8 here=$9; shift 9
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac; }
console() { at=$1; shift; "$psql" -XAq -P footer=off -F '|' "host=$at port=$port user=$admin dbname=pgbouncer connect_timeout=2" "$@"; }
# Whoever connects names a database as he likes, before he has logged in: no name may look like another line, or another word.
say() {
  console "$@" -0 -c 'SHOW DATABASES' -c 'SHOW POOLS' -c 'SHOW CONFIG' 2>/dev/null | tr '\n\000' '\001\n' | awk -F '|' -v socket="$1" '
    $1 == "key" && $2 == "value" { kind = "setting"; next }
    $1 == "database" && $3 == "cl_active" { kind = "pool" }
    $1 == "name" && $3 == "port" { kind = "entry" }
    $3 == "cl_active" || $3 == "port" { fields = NF; for (i = 1; i <= NF; i++) at[$i] = i; next }
    kind == "setting" { set[$1] = $2; next }
    NF != fields || $1 == "pgbouncer" { next }
    { name = $1; if (gsub(/[^A-Za-z0-9_.+@$-]/, "?", name) == 0 && length(name) > 63) name = name "?" }
    kind == "pool" {
      user = $2; gsub(/[^A-Za-z0-9_.+@$-]/, "?", user); used = $at["sv_active"] + $at["sv_tested"]
      print "pool", name, user, $at["pool_mode"], $3 + $4 == 0 ? "idle" : "busy", used == 0 ? "free" : "used"; next
    }
    { host = $at["host"]; mode = $at["pool_mode"] }
    { print "entry", name, (host ~ /:/ ? "[" host "]" : host) ":" $at["port"], $at["paused"], mode == "" ? "-" : mode }
    END {
      if (kind != "setting") exit
      print "process", socket, set["server_login_retry"] + 0, set["pidfile"] == "" ? "/" : set["pidfile"], set["conffile"]
    }
  '
}
# The name by which a process is asked where its fallback entry `*` leads. An entry of that kind is made for a name when it is first
# used, and is shown only while somebody uses it: https://www.pgbouncer.org/config.html#autodb_idle_timeout
any=rollgate_any
# RECONNECT shows such an entry for a moment, but fails a login that is under way. So it is sent only for `$any`: a hidden entry leads
# to the same address, and has no client who waits. While clients are held (`$holding`) it is sent for all, to find every pause.
holding=
lacks() { case $said in *"entry $1 "*) return 1 ;; esac; }
look() {
  shown=$(for s in $sockets; do {
    said=$(say "$s" "$@")
    for _ in 1 2 3 4; do
      set --
      for d in $names; do
        lacks "$d" || continue
        [ -n "$holding" ] && [ "$d" != '*' ] || d=$any
        ! lacks "$d" || has "$*" "\"$d\"" || set -- "$@" -c "RECONNECT \"$d\""
      done
      [ -n "$said" ] && [ $# != 0 ] || break
      said=$({ echo "$said"; say "$s" "$@"; } |
        awk '{ last[$1 == "process" ? $1 : $1 " " $2 ($1 == "pool" ? " " $3 : "")] = $0 } END { for (l in last) print last[l] }')
    done
    flock 6; echo "$said"
    for d in $names; do
      [ "$d" = '*' ] || ! lacks "$d" || echo "$said" | awk -v any=$any -v d="$d" '$1 == "entry" && $2 == any { print $1, d, $3, 0, $5 }'
    done
  } 6</bin/sh & done; wait)
  table=$(echo "$shown" | awk -v names=" $names " '$1 == "entry" && index(names, " " $2 " ") { print $2, $3, $4, $5 }')
  [ "$(echo "$shown" | grep -c '^process ')" -eq "$(echo "$sockets" | wc -w)" ]
}
# Where each process begins to read; a directory that is not told is that of a service.
places() {
  for f in $files; do printf 'named\t/\t%s\n' "$f"; done
  echo "$shown" | while read -r kind _ _ pid file; do
    [ "$kind" = process ] || continue
    from=$(readlink "/proc/$(cat "$pid" 2>/dev/null)/cwd" 2>/dev/null) || from=/
    case $file in /*) ;; *) file=$from/$file ;; esac
    ! [ -r "$file" ] || printf 'process\t%s\t%s\n' "$from" "$file"
  done
}
names=$writes own='' shared=''
ask_all() {
  look "$@" || return 1
  if [ -z "$own" ]; then
    roots=$(places); own=$(read_files own | tr '\n' ' ')
    for d in $writes; do [ "$d" != '*' ] && has "$own" "$d" || shared=$own; done
    has "$shared" '*' || shared=
  fi
  [ -n "$shared" ] || return 0
  before=$names names=; has "$writes" '*' && names=$any
  for d in $writes $(echo "$shown" | awk '$1 != "process" { print $2 }' | sort -u); do
    case $d in '*' | *'?'* | "$any") continue ;; esac
    has "$names" "$d" || { has "$own" "$d" && ! has "$writes" "$d"; } || names="$names $d"
  done
  [ "$names" = "$before" ] || look
}
# One process that has ended, or hangs, must not keep the others from letting their clients go.
ended='' silent=''
leave_out() {
  left=
  for s in $sockets; do
    if said=$(console "$s" -c 'SHOW VERSION' 2>&1 >/dev/null); then left="$left $s"; continue; fi
    case $said in *'Connection refused'* | *'No such file'*) ended="$ended $s" ;; *) silent="$silent $s" ;; esac
  done
  sockets=$left
}
tell() { ask_all "$@" || { leave_out; ask_all "$@"; } || { echo "could not reach the admin console of every PgBouncer process: $sockets" >&2; exit 1; }; }
all_told() { [ -z "$ended$silent" ] || { echo "could not reach the admin console at$ended$silent" >&2; exit 1; }; }
paused() { echo "$table" | awk '$3 != 0 { print $1 }'; }
# A client that comes during a pause can make PgBouncer begin a connection, which the pause ends: for that it would let all wait for
# `server_login_retry` after the pause, 15 s by default. So that is 0 when they are let go.
# Whoever waits beside a node that is not `$primary` any more is sent away: he finds the new one when he connects again.
let_go() {
  holding='' usual=$(echo "$shown" | grep '^process ')
  set -- -c 'SET server_login_retry = 0'
  [ -z "$here" ] || [ "${primary:-$here}" = "$here" ] || for d in $(paused | sort -u); do set -- "$@" -c "KILL \"$d\""; done
  for d in $names; do set -- "$@" -c "RESUME \"$d\""; done
  tell "$@"; [ -z "$(paused)" ]
}
# Restores `server_login_retry` once connections are there. RELOAD is used only where the former value is lost: before 1.24 it ends
# every server connection, also those that are logging in, unless TLS to servers is disabled (`sbuf_tls_setup` in `src/sbuf.c`).
let_alone() {
  sleep 0.3
  for s in $sockets; do
    seconds=$(echo "$usual" | awk -v s="$s" '$2 == s { print $3 }')
    if [ "${seconds:-0}" = 0 ]; then set -- RELOAD; else set -- "SET server_login_retry = $seconds"; fi
    console "$s" -c "$1" >/dev/null || silent="$silent $s"
  done
}
