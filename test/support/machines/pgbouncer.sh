# A psql stub for the stub host, whose directory is `$desk`. It prints rows with `|` between columns and
# exits with 2 if the connection fails.
#
# A `host=` that is a directory simulates the PgBouncer admin console, controlled by these files:
# - `conf.ini`: the configuration file.
# - `config`: the current settings.
# - `auto`: the databases that use the fallback entry.
# - `servers`: the server connections.
# - `busy.NAME`: the database has an open transaction.
# - `users`: the users with their own pool mode.
# - `session.NAME`: the database has a client in session mode.
# - `on-pause`: a script to run on PAUSE.
# - `deaf`: RELOAD has no effect.
# - `down`: PgBouncer is not running, and psql prints this error.
# - `stuck`: `server_login_retry` can only be set to 0.
#
# Any other host simulates a database node. `nodes/HOST` contains whether the node is read-only.
# shellcheck disable=SC2154,SC2319 # The caller sets `$desk`, and `$?` prints a condition as 0 or 1.
for word; do case $word in host=*) to=${word#host=}; at=${to%% *} ;; esac; done
case $at in /*) ;; *)
  [ -e "$desk/nodes/$at" ] || { echo "connection to $at failed: Connection refused" >&2; exit 2; }
  exec cat "$desk/nodes/$at" ;;
esac
[ ! -e "$at/down" ] || { cat "$at/down" >&2; exit 2; }
end='\n'
row() { printf "%s$end" "$1"; }
databases() { sed -n "s/^'\{0,1\}\([A-Za-z0-9_*]*\)'\{0,1\} = host=\([^ ]*\) port=\([0-9]*\).*/\1|\2|\3/p" "$at/conf.ini"; }
[ -e "$at/loaded" ] || databases >"$at/loaded"
shown() {
  grep -v '^[*]' "$at/loaded"
  sort -u "$at/auto" 2>/dev/null | while read -r name; do sed -n "s/^[*]/$name/p" "$at/loaded"; done
}
ask() {
  name=${1#*\"}; name=${name%\"*}
  case $1 in
    'SHOW DATABASES') row 'name|host|port|pool_mode|paused'
      shown | while IFS='|' read -r name host port; do
        row "$name|$host|$port||$([ ! -e "$at/paused.$name" ]; echo $?)"
      done ;;
    'SHOW POOLS') row 'database|user|cl_active|cl_waiting|sv_active|sv_tested|pool_mode'
      shown | while IFS='|' read -r name _; do
        busy=$([ ! -e "$at/busy.$name" ]; echo $?)
        row "$name|app|$busy|0|$busy|0|transaction"
        [ ! -e "$at/session.$name" ] || row "$name|old|1|0|1|0|session"
      done ;;
    'SHOW USERS') row 'name|pool_size|pool_mode'; [ ! -e "$at/users" ] || row "$(cat "$at/users")" ;;
    'SHOW CONFIG') row 'key|value|default|changeable'; while read -r line; do row "$line|x|yes"; done <"$at/config" ;;
    'SHOW SERVERS') row 'type|database|connect_time|ptr'; while read -r line; do row "S|$line"; done <"$at/servers" ;;
    'SHOW VERSION') row version; row 'PgBouncer 1.24.1' ;;
    RECONNECT*) grep -q "^$name|" "$at/loaded" || echo "$name" >>"$at/auto"; [ ! -e "$at/servers" ] || : >"$at/servers" ;;
    RELOAD) [ -e "$at/deaf" ] || databases >"$at/loaded" ;;
    'RESUME "no entry of rollgate"') echo 'ERROR:  no such database: no entry of rollgate' >&2 ;;
    KILL*) touch "$at/paused.$name" ;;
    RESUME*) rm -f "$at/paused.$name" ;;
    'SET server_login_retry'*) [ ! -e "$at/stuck" ] || [ "${1##* }" = 0 ] || exit 2
      sed -i "s/^server_login_retry|.*/server_login_retry|${1##* }/" "$at/config" ;;
    PAUSE*) [ ! -e "$at/on-pause" ] || . "$at/on-pause"; touch "$at/paused.$name"
      grep -q "^$name|" "$at/loaded" || echo "$name" >>"$at/auto"
      while [ -e "$at/busy.$name" ] || ls "$at"/session.* >/dev/null 2>&1; do sleep 0.05; done ;;
    "SET server_lifetime = '0.3'") [ -e "$at/busy.servers" ] || : >"$at/servers" ;;
  esac
}
while [ $# -gt 0 ]; do
  case $1 in -0) end='\0' ;; -c) shift; ask "$1" ;; esac
  shift
done
