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
. ./sending.sh
. ../../shell/watchdog-files.sh
for s in $sockets; do
  # Test admin access without any effect. Only administrators receive "no such database".
  said=$(console "$s" -c 'RESUME "no entry of rollgate"' -c 'SHOW VERSION' 2>&1 >/dev/null)
  case $said in *'no such database'*) ;; *) echo "console $s $said" | tr '\n' ' '; echo; exit 0 ;; esac
done
! waits "$2" || echo holding
tell; rehearse
# Also list the entries that a run would not pause. These include `*` unless it serves a write entry.
held="$names $1" names="$names $1 $any"; look
echo "$shown" | sort | while read -r kind d at more; do
  [ "$kind" = entry ] || continue
  # PgBouncer keeps listing generated entries for a while after `*` is removed from the configuration.
  [ "$d" != $any ] || ! has "$own" /whole || has "$own" '*' || continue
  if has "$held" "$d" || { [ "$d" = $any ] && [ -n "$shared" ]; }; then kind=entry; else kind=other; fi
  if [ "$d" = $any ]; then d='*'; elif [ "$kind" = other ] && has "$own" /whole && ! has "$own" "$d"; then
    # The line for `*` covers generated entries, except those whose names contain unsafe characters.
    case $d in *'?'*) ;; *) continue ;; esac
  fi
  echo "$kind $d $at $more"
done
echo "$shown" | awk '$1 == "pool" { print "pool", $2, $3, $4 }' | sort -u
# A user with an individual pool mode may currently have no pool.
for s in $sockets; do console "$s" -c 'SHOW USERS'; done | awk -F '|' '
  $1 == "name" { fields = NF; for (i = 1; i <= NF; i++) at[$i] = i; next }
  NF == fields && $at["pool_mode"] == "session" && $1 !~ /[^A-Za-z0-9_.+@$-]/ { print "user", $1, "session" }
' | sort -u
for s in $sockets; do console "$s" -c 'SHOW VERSION' -c 'SHOW CONFIG'; done |
  awk -F '|' '$1 == "pool_mode" || $1 == "query_wait_timeout" { print "config", $1, $2 }' | sort -u
# Detect aliases. An entry that uses one would be mistaken for a load balancer and never be redirected.
addresses() {
  case $1 in '' | /*) set -- localhost ;; esac
  for ip in $(getent ahosts "$1" | awk '{ print $1 }' | sort -u); do
    case $ip in 127.* | ::1) hostname -I ;; *) echo "$ip" ;; esac
  done
}
for at in $(echo "$shown" | awk '$1 == "entry" { print $3 }' | sort -u); do
  case " $nodes " in *" $at "*) continue ;; esac
  seen=" $(addresses "$(host_of "$at")" | tr '\n' ' ') "
  for n in $nodes; do
    [ "${at##*:}" = "${n##*:}" ] || continue
    for ip in $(addresses "$(host_of "$n")"); do case $seen in *" $ip "*) echo "alias $at $n"; break ;; esac; done
  done
done
for n in $nodes; do
  # This option bypasses the database fence of a major upgrade.
  said=$(PGOPTIONS='-c local_preload_libraries=' "$psql" -XAtq "host=$(host_of "$n") port=${n##*:} $login connect_timeout=2" -c 'SELECT 1' 2>&1 >/dev/null) ||
    { own_socket=$(socket_instead_of "$n") && (export PGOPTIONS='-c local_preload_libraries='; is_closed "$own_socket" >/dev/null); } ||
    { echo "login $n $said" | tr '\n' ' '; echo; }
done
