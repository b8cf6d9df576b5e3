# `$1`: entries whose connections are made anew, each as soon as its transaction has ended.
#
# RECONNECT does that, and ends a connection that is logging in as well. PgBouncer takes that for a login that has failed: until
# another one succeeds clients are told "server login has been failing" (`tag_pool_dirty` and `check_fast_fail` in its
# `src/objects.c`). So connections are let grow old instead, for a moment, which ends none of those that are logging in: one that
# nobody uses is too old at once, any other after its next transaction. RECONNECT is for what is left then: a long transaction,
# whose connection is enough for nobody to be told so.
. ./console.sh
entries=$1
setting() { console "$s" -c 'SHOW CONFIG' | awk -F '|' -v key="$1" '$1 == key { print $2 }'; }
connections() {
  console "$s" -c 'SHOW SERVERS' | awk -F '|' -v entries=" $entries " '
    NR == 1 { for (i = 1; i <= NF; i++) at[$i] = i; next }
    index(entries, " " $at["database"] " ") { key = $at["ptr"] $at["connect_time"]; gsub(/ /, "", key); print key }
  '
}
left() { for c in $(connections); do ! has "$old" "$c" || return 0; done; return 1; }
renew() {
  # Two of us would take the age of the other for the usual one.
  exec 7<"$s" && flock -w 10 7 || return 1
  age=$(setting server_lifetime) idle=$(setting server_idle_timeout) old=$(connections | tr '\n' ' ')
  [ -n "$age" ] && [ -n "$idle" ] || return 1
  set -- -c "SET server_lifetime = $age" -c "SET server_idle_timeout = $idle"
  # Also where we are killed it is as usual soon.
  { sleep 10; console "$s" "$@"; } >/dev/null 2>&1 7<&- & late=$!
  console "$s" -c 'SET server_lifetime = 0.3' -c 'SET server_idle_timeout = 0.05' >/dev/null
  looks=0; while left && [ "$looks" -lt 30 ]; do looks=$((looks + 1)); sleep 0.1; done
  ! left || for d in $entries; do set -- "$@" -c "RECONNECT \"$d\""; done
  said=$(console "$s" "$@" 2>&1 >/dev/null)
  kill "$late"
  [ -z "$said" ] || { echo "$said" >&2; return 1; }
}
all=''; for s in $sockets; do renew & all="$all $!"; done
failed=0; for pid in $all; do wait "$pid" || failed=1; done; exit "$failed"
