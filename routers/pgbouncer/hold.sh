# Hold clients. `$1`: for how many seconds transactions in progress are waited for; `$2`: the errand that lets clients go when
# nobody else does. Nobody is held without it, after exit code 75: it took too long, and after 76: nothing could send them on.
. ./sending.sh
. ../../shell/watchdog-files.sh
within=$1 errand=$2
tell; all_told
why=$(rehearse | plainly); [ -z "$why" ] || { echo "$why" >&2; exit 76; }
# Whether those of `$names` have a pool of such a mode whose clients have servers: `in_pools session`, or `in_pools transaction`.
in_pools() {
  echo "$shown" | awk -v names=" $names " -v mode="$1" '
    $1 == "pool" && index(names, " " $2 " ") && $6 == "used" && ($4 == "session") == (mode == "session") { found = 1 }
    END { exit !found }
  '
}
# A client of a session pool has his server until he leaves, and PAUSE gives no answer as long as one of any paused entry is there
# (`per_loop_maint` in PgBouncer's `src/janitor.c`). Such clients are left alone: their sessions end with the primary, and they wait
# when they come again.
pids='' lasting='' busy="$writes $(echo "$shown" | awk '$1 == "pool" && $5 == "busy" { print $2 }' | tr '\n' ' ')"
! in_pools session || lasting=1 busy=$names
pause() {
  s=$1; shift
  timeout "$within" "$psql" -Xq "host=$s port=$port user=$admin dbname=pgbouncer connect_timeout=2" "$@" >/dev/null &
  pids="$pids $!"
}
for s in $sockets; do
  # Those whom nobody uses need not wait for each other.
  set --; for d in $names; do if has "$busy" "$d"; then pause "$s" -c "PAUSE \"$d\""; else set -- "$@" -c "PAUSE \"$d\""; fi; done
  [ $# = 0 ] || pause "$s" "$@"
done
failed=0 holding=1
if [ -n "$lasting" ]; then
  end=$(awk -v from="$(now)" -v within="$within" 'BEGIN { printf "%d", from + within * 1000 }')
  while sleep 0.02; tell; [ "$(paused | wc -l)" -lt "$(echo "$table" | wc -l)" ] || in_pools transaction; do
    [ "$(now)" -lt "$end" ] || { failed=124; break; }
  done
  # shellcheck disable=SC2086 # One a word.
  kill $pids 2>/dev/null
else for pid in $pids; do wait "$pid" || failed=$?; done; fi
if [ "$failed" = 0 ]; then
  ! waits "$errand" || exit 0
  echo 'the client pause was canceled because the watchdog timer that limits it had already expired' >&2
fi
# A pause goes on when whoever has asked for it is gone.
let_go; let_alone; all_told
[ "$failed" != 124 ] || exit 75; exit 1
