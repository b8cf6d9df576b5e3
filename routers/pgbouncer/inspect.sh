# Collects the facts for the preflight checks in obstacles.ts. console.sh describes the shared variables.
# Arguments, after the common ones: the entries of `routing.reads`, and the name of the watchdog. Output
# lines:
# - `console SOCKET ERROR` if admin commands fail. Nothing else is printed then.
# - `holding` if a run has armed the watchdog for a pause.
# - `stuck ENTRY REASON` if an entry cannot be redirected (see entries.sh).
# - `entry|other NAME ADDRESS PAUSED POOL_MODE` for entries that `routing` does or does not cover.
# - `pool DATABASE USER MODE`, `user NAME session` and `config KEY VALUE`.
# - `alias ADDRESS NODE_ADDRESS` if an entry reaches a node under another name.
# - `login NODE_ADDRESS ERROR` if this host cannot log in to a node.
#
# An entry is a database in PgBouncer's [databases] section, or one generated from the fallback `*`. `refresh`
# sets `$snapshot` (the entries and pools of all processes), `$names` (the entries that a switchover pauses)
# and `$declared` (those in the configuration, plus `/whole` if the main file was readable). `$any` is a dummy
# name that reveals where `*` points, and `has LIST WORD` tests membership.
. ./redirect.sh
. ../../shell/watchdog-files.sh
for socket in $sockets; do
  # Test admin access without any effect. Only administrators receive "no such database".
  output=$(console "$socket" -c 'RESUME "no entry of rollgate"' -c 'SHOW VERSION' 2>&1 >/dev/null)
  case $output in *'no such database'*) ;; *) echo "console $socket $output" | tr '\n' ' '; echo; exit 0 ;; esac
done
! is_armed "$2" || echo holding
refresh; check_redirect
# Also list the entries that a run would not pause. These include `*` unless it serves a write entry.
covered="$names $1" names="$names $1 $any"; query_all
echo "$snapshot" | sort | while read -r kind db at rest; do
  [ "$kind" = entry ] || continue
  # PgBouncer keeps listing generated entries for a while after `*` is removed from the configuration.
  [ "$db" != $any ] || ! has "$declared" /whole || has "$declared" '*' || continue
  if has "$covered" "$db" || { [ "$db" = $any ] && [ -n "$uses_fallback" ]; }; then kind=entry; else kind=other; fi
  if [ "$db" = $any ]; then db='*'; elif [ "$kind" = other ] && has "$declared" /whole && ! has "$declared" "$db"; then
    # The line for `*` covers generated entries, except those whose names contain unsafe characters.
    case $db in *'?'*) ;; *) continue ;; esac
  fi
  echo "$kind $db $at $rest"
done
echo "$snapshot" | awk '$1 == "pool" { print "pool", $2, $3, $4 }' | sort -u
# A user with an individual pool mode may currently have no pool.
for socket in $sockets; do console "$socket" -c 'SHOW USERS'; done | awk -F '|' '
  $1 == "name" { fields = NF; for (i = 1; i <= NF; i++) at[$i] = i; next }
  NF == fields && $at["pool_mode"] == "session" && $1 !~ /[^A-Za-z0-9_.+@$-]/ { print "user", $1, "session" }
' | sort -u
for socket in $sockets; do console "$socket" -c 'SHOW VERSION' -c 'SHOW CONFIG'; done |
  awk -F '|' '$1 == "pool_mode" || $1 == "query_wait_timeout" { print "config", $1, $2 }' | sort -u
# Detect aliases. An entry that uses one would be mistaken for a load balancer and never be redirected.
addresses() {
  # A Unix socket or a loopback address stands for all addresses of this host.
  case $1 in '' | /*) set -- localhost ;; esac
  for ip in $(getent ahosts "$1" | awk '{ print $1 }' | sort -u); do
    case $ip in 127.* | ::1) hostname -I ;; *) echo "$ip" ;; esac
  done
}
for at in $(echo "$snapshot" | awk '$1 == "entry" { print $3 }' | sort -u); do
  case " $nodes " in *" $at "*) continue ;; esac
  entry_ips=" $(addresses "$(host_of "$at")" | tr '\n' ' ') "
  for node in $nodes; do
    [ "${at##*:}" = "${node##*:}" ] || continue
    for ip in $(addresses "$(host_of "$node")"); do case $entry_ips in *" $ip "*) echo "alias $at $node"; break ;; esac; done
  done
done
for node in $nodes; do
  # This option bypasses the database fence of a major upgrade.
  # The fence is a setting that rejects logins. If the TCP login fails, a PgBouncer that serves a single node
  # may use that node's Unix socket instead.
  output=$(PGOPTIONS='-c local_preload_libraries=' "$psql" -XAtq "host=$(host_of "$node") port=${node##*:} $login connect_timeout=2" -c 'SELECT 1' 2>&1 >/dev/null) ||
    { local_socket=$(socket_instead_of "$node") && (export PGOPTIONS='-c local_preload_libraries='; rejects_writes "$local_socket" >/dev/null); } ||
    { echo "login $node $output" | tr '\n' ' '; echo; }
done
