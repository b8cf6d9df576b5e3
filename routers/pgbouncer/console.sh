# Functions for PgBouncer's admin console, which every script in scripts.ts includes. See
# https://www.pgbouncer.org/usage.html#admin-console. Each PgBouncer process has its own console, and pauses
# each entry of its [databases] section separately.
#
# `refresh [PSQL_OPTION...]` sends optional commands to every process, and then sets:
# - `$snapshot`: the output of `query_process` for all processes.
# - `$names`: the entries to pause and redirect. These are `$writes` and, if the fallback entry `*` serves
#   one of them, all other databases that it serves, because they can only be redirected together.
# - `$table`: a line `NAME HOST:PORT PAUSED POOL_MODE` for each of `$names` in each process.
# - `$declared`: the entries in the configuration files, and `/whole` if the main file was readable.
# - `$uses_fallback`: a non-empty value if `*` serves one of `$writes`.
#
# For example, if the files declare `app` and `*`, and clients also use `shop` and `blog` through `*`:
#
#   $writes   $uses_fallback   $names
#   app       empty            app
#   shop      set              shop blog
#   *         set              rollgate_any blog shop
. ./entries.sh
# Bypass Debian's psql wrapper, which adds 0.1 seconds to every call.
psql=$(command -v psql)
case $(readlink -f "$psql") in '' | */pg_wrapper) for candidate in /usr/lib/postgresql/*/bin/psql; do ! [ -x "$candidate" ] || psql=$candidate; done ;; esac
set -f
# Consume the common arguments, which `scriptArguments` in scripts.ts describes.
# - `$sockets`, `$port`, `$admin`: the socket directory of each process, the port and the console user.
# - `$files`: additional configuration files. `$writes`: the entries that must follow the primary.
# - `$nodes`, `$login`, `$rejects_writes_sql`: the node addresses, and how to log in and test for the primary.
# - `$local_node`: the address of the only node that this instance serves, or empty if it serves all nodes.
# shellcheck disable=SC2034 # The including scripts use these variables.
sockets=$1 port=$2 admin=$3 files=$4 writes=$5 login=$6 nodes=$7 rejects_writes_sql=$8 local_node=$9; shift 9
# `has LIST WORD` succeeds if the space-separated list contains the word.
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac; }
console() { at=$1; shift; "$psql" -XAq -P footer=off -F '|' "host=$at port=$port user=$admin dbname=pgbouncer connect_timeout=2" "$@"; }
# `query_process SOCKET [PSQL_OPTION...]` runs the given commands, and prints the resulting state as:
# - entry NAME HOST:PORT PAUSED POOL_MODE
# - pool DATABASE USER POOL_MODE idle|busy (clients) free|used (server connections)
# - process SOCKET SERVER_LOGIN_RETRY PID_FILE CONFIG_FILE
# Unauthenticated clients can choose database names, so unsafe characters are replaced with `?`.
query_process() {
  # Rows end in NUL (`-0`), so that a newline in a name cannot start a row. awk recognizes each result by its
  # header, and `at` maps column names to positions.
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
# A dummy database name that reveals where `*` points. PgBouncer creates an entry for such a name on first
# use, and lists it only while it is in use. See https://www.pgbouncer.org/config.html#autodb_idle_timeout.
any=rollgate_any
# `query_all` queries the processes concurrently, and locks /bin/sh to keep their output apart. RECONNECT
# briefly reveals a hidden entry, but fails any login in progress. It is therefore sent only for `$any`,
# because hidden entries have the same address and no waiting clients. During a pause (`$holding`), it is
# sent for every hidden entry, so that no paused entry is missed.
holding=
lacks() { case $output in *"entry $1 "*) return 1 ;; esac; }
query_all() {
  snapshot=$(for socket in $sockets; do {
    output=$(query_process "$socket" "$@")
    # Query again while entries are missing. `$@` collects the RECONNECT commands, and awk merges the results,
    # keeping the latest line for each entry, pool and process.
    for _ in 1 2 3 4; do
      set --
      for db in $names; do
        lacks "$db" || continue
        # Outside a pause, and for `*` itself, use the dummy name. Add each missing name only once.
        [ -n "$holding" ] && [ "$db" != '*' ] || db=$any
        ! lacks "$db" || has "$*" "\"$db\"" || set -- "$@" -c "RECONNECT \"$db\""
      done
      [ -n "$output" ] && [ $# != 0 ] || break
      output=$({ echo "$output"; query_process "$socket" "$@"; } |
        awk '{ last[$1 == "process" ? $1 : $1 " " $2 ($1 == "pool" ? " " $3 : "")] = $0 } END { for (l in last) print last[l] }')
    done
    flock 6; echo "$output"
    for db in $names; do
      # Report an entry that is still hidden as unpaused, with the address and pool mode of `*`.
      [ "$db" = '*' ] || ! lacks "$db" || echo "$output" | awk -v any=$any -v db="$db" '$1 == "entry" && $2 == any { print $1, db, $3, 0, $5 }'
    done
  } 6</bin/sh & done; wait)
  table=$(echo "$snapshot" | awk -v names=" $names " '$1 == "entry" && index(names, " " $2 " ") { print $2, $3, $4, $5 }')
  # Succeed only if every process responded.
  [ "$(echo "$snapshot" | grep -c '^process ')" -eq "$(echo "$sockets" | wc -w)" ]
}
# Prints the value of `$roots` for entries.sh. An unknown working directory defaults to /, as for a service.
config_roots() {
  for f in $files; do printf 'named\t/\t%s\n' "$f"; done
  echo "$snapshot" | while read -r kind _ _ pid file; do
    [ "$kind" = process ] || continue
    from=$(readlink "/proc/$(cat "$pid" 2>/dev/null)/cwd" 2>/dev/null) || from=/
    case $file in /*) ;; *) file=$from/$file ;; esac
    ! [ -r "$file" ] || printf 'process\t%s\t%s\n' "$from" "$file"
  done
}
names=$writes declared='' uses_fallback=''
try_refresh() {
  query_all "$@" || return 1
  if [ -z "$declared" ]; then
    # `read_files own` (entries.sh) parses the files in `$roots` and prints the names of their entries.
    roots=$(config_roots); declared=$(read_files own | tr '\n' ' ')
    # The fallback is in use if a write entry is `*` or is undeclared, and the configuration declares `*`.
    for db in $writes; do [ "$db" != '*' ] && has "$declared" "$db" || uses_fallback=$declared; done
    has "$uses_fallback" '*' || uses_fallback=
  fi
  [ -n "$uses_fallback" ] || return 0
  # Rebuild `$names` from the write entries and every undeclared database that PgBouncer currently lists.
  before=$names names=; has "$writes" '*' && names=$any
  for db in $writes $(echo "$snapshot" | awk '$1 != "process" { print $2 }' | sort -u); do
    case $db in '*' | *'?'* | "$any") continue ;; esac
    has "$names" "$db" || { has "$declared" "$db" && ! has "$writes" "$db"; } || names="$names $db"
  done
  [ "$names" = "$before" ] || query_all
}
# Unreachable processes are dropped from `$sockets`, so that the others can still resume their clients.
# `require_all_reached` reports them afterward.
exited='' unresponsive=''
drop_unreachable() {
  reachable=
  for socket in $sockets; do
    if output=$(console "$socket" -c 'SHOW VERSION' 2>&1 >/dev/null); then reachable="$reachable $socket"; continue; fi
    case $output in *'Connection refused'* | *'No such file'*) exited="$exited $socket" ;; *) unresponsive="$unresponsive $socket" ;; esac
  done
  sockets=$reachable
}
# Unlike `try_refresh`, the next two functions exit the script if they fail.
refresh() { try_refresh "$@" || { drop_unreachable; try_refresh "$@"; } || { echo "could not reach the admin console of every PgBouncer process: $sockets" >&2; exit 1; }; }
require_all_reached() { [ -z "$exited$unresponsive" ] || { echo "could not reach the admin console at$exited$unresponsive" >&2; exit 1; }; }
paused() { echo "$table" | awk '$3 != 0 { print $1 }'; }
# Resumes all entries. A pause can abort a new server connection, after which PgBouncer would delay clients
# for `server_login_retry` (15 seconds by default), so that setting is temporarily 0. If this instance serves
# a single node that is no longer `$primary`, its clients are disconnected so that they find the new primary.
resume_clients() {
  holding='' saved_settings=$(echo "$snapshot" | grep '^process ')
  set -- -c 'SET server_login_retry = 0'
  [ -z "$local_node" ] || [ "${primary:-$local_node}" = "$local_node" ] || for db in $(paused | sort -u); do set -- "$@" -c "KILL \"$db\""; done
  for db in $names; do set -- "$@" -c "RESUME \"$db\""; done
  refresh "$@"; [ -z "$(paused)" ]
}
# Restores `server_login_retry` after connections have had time to open. RELOAD is used only if the previous
# value is lost. Before PgBouncer 1.24, it closes every server connection, including those that are logging
# in, unless server TLS is disabled (`sbuf_tls_setup` in `src/sbuf.c`).
restore_login_retry() {
  sleep 0.3
  for socket in $sockets; do
    seconds=$(echo "$saved_settings" | awk -v socket="$socket" '$2 == socket { print $3 }')
    if [ "${seconds:-0}" = 0 ]; then set -- RELOAD; else set -- "SET server_login_retry = $seconds"; fi
    console "$socket" -c "$1" >/dev/null || unresponsive="$unresponsive $socket"
  done
}
