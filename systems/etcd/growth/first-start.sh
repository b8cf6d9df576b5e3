# The first start of a member, by us and not by its unit. `$1` what is to be done, `$2` the data directory, `$3` the id of the member. It
# has a directory of that id inside, so that a worker that comes late finds nothing of a later one. Its process holds the lock there.
. ../../../shell/flush.sh
what=$1 data=$2 own=$2/rollgate-joining-$3; shift 3
runs() { [ -e "$own/lock" ] && ! flock -s -n "$own/lock" true; }
signal() { ! runs || { kill -s "$1" "$(cat "$own/pid")"; flock -s -w 20 "$own/lock" true; }; }
# A learner has confirmed nothing.
end() { signal TERM || signal KILL || { echo "could not stop the etcd process in $own" >&2; exit 1; }; }
case $what in
  list) find "$data/" -mindepth 1 -maxdepth 1 -name 'rollgate-joining-*' | sed 's/.*-//' ;;
  # The program and its arguments follow; its configuration file, if any, is our input.
  begin)
    [ -f "$data/proxy" ] && [ ! -e "$data/member" ] || { echo "$data is not prepared for the initial sync" >&2; exit 1; }
    umask 077; mkdir "$own" && cat >"$own/config" && exec 4>"$own/lock" && flock 4 || exit 1
    setsid "$@" </dev/null >"$own/log" 2>&1 &
    echo $! >"$own/pid" ;;
  # `$1` after how many seconds without a write it gets nothing.
  look)
    if ! runs; then echo ended; elif find "$own" -type f ! -name log -newermt "-$1 seconds" | grep -q .; then echo works; else echo idle; fi
    [ ! -e "$own/log" ] || grep -v '"level":"info"' "$own/log" | tail -n 3 | cut -c 1-500 ;;
  place) end; [ ! -e "$own/data/member" ] || mv -T "$own/data/member" "$data/member" && [ -d "$data/member" ] && flush "$data/" && rm -rf "$own" ;;
  drop) end; rm -rf "$own" ;;
esac
