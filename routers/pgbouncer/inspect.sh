# What `obstaclesIn` reads; `$1`: the entries of `reads`; `$2`: the errand that is set while a run holds clients.
. ./sending.sh
. ../../shell/watchdog-files.sh
for s in $sockets; do
  # Nothing is paused by this name, which only administrators are told.
  said=$(console "$s" -c 'RESUME "no entry of rollgate"' -c 'SHOW VERSION' 2>&1 >/dev/null)
  case $said in *'no such database'*) ;; *) echo "console $s $said" | tr '\n' ' '; echo; exit 0 ;; esac
done
! waits "$2" || echo holding
tell; rehearse
# And those that nobody holds; `*` is one of them unless it serves an entry of `writes`.
held="$names $1" names="$names $1 $any"; look
echo "$shown" | sort | while read -r kind d at more; do
  [ "$kind" = entry ] || continue
  # Who was served by `*` is shown for a while after it has gone.
  [ "$d" != $any ] || ! has "$own" /whole || has "$own" '*' || continue
  if has "$held" "$d" || { [ "$d" = $any ] && [ -n "$shared" ]; }; then kind=entry; else kind=other; fi
  if [ "$d" = $any ]; then d='*'; elif [ "$kind" = other ] && has "$own" /whole && ! has "$own" "$d"; then
    # `*` says it for them, but for names that no list here can hold.
    case $d in *'?'*) ;; *) continue ;; esac
  fi
  echo "$kind $d $at $more"
done
echo "$shown" | awk '$1 == "pool" { print "pool", $2, $3, $4 }' | sort -u
# A user with a pool mode of his own may have no pool at this moment.
for s in $sockets; do console "$s" -c 'SHOW USERS'; done | awk -F '|' '
  $1 == "name" { fields = NF; for (i = 1; i <= NF; i++) at[$i] = i; next }
  NF == fields && $at["pool_mode"] == "session" && $1 !~ /[^A-Za-z0-9_.+@$-]/ { print "user", $1, "session" }
' | sort -u
for s in $sockets; do console "$s" -c 'SHOW VERSION' -c 'SHOW CONFIG'; done |
  awk -F '|' '$1 == "pool_mode" || $1 == "query_wait_timeout" { print "config", $1, $2 }' | sort -u
# A node by another name than ours would be taken for another router, and never changed.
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
  # The option passes the database fence of a major upgrade.
  said=$(PGOPTIONS='-c local_preload_libraries=' "$psql" -XAtq "host=$(host_of "$n") port=${n##*:} $login connect_timeout=2" -c 'SELECT 1' 2>&1 >/dev/null) ||
    { own_socket=$(socket_instead_of "$n") && (export PGOPTIONS='-c local_preload_libraries='; is_closed "$own_socket" >/dev/null); } ||
    { echo "login $n $said" | tr '\n' ' '; echo; }
done
