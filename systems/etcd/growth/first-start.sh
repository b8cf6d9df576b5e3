# Manages the initial sync of a joining etcd member: a first start outside its systemd unit, during which it
# receives the cluster's data. first-start.ts runs this script on the member's host.
#
# The unit cannot perform this start. A joining member needs `initial-cluster-state=existing` and an
# `initial-cluster` that lists exactly the current members, and rollgate does not edit the operator's unit.
# With other values, etcd could fail or bootstrap a separate cluster. Once data exists, etcd ignores both.
#
# Arguments: ACTION DATA_DIR MEMBER_ID [ARG...]. Each action is described below. A nonzero exit code means
# that the action failed.
#
#   DATA_DIR/proxy                  blocks the unit; the caller creates and removes it
#   DATA_DIR/rollgate-joining-ID/   `$staging`, which exists from `begin` until `commit` or `drop`
#     config, log, pid, lock        etcd keeps `lock` locked while it runs
#     data/member/                  the data being received
#   DATA_DIR/member/                the same data after `commit`
#
# The member ID in the name keeps a delayed worker from affecting a later attempt. `flush` calls fsync.
. ../../../shell/flush.sh
action=$1 data=$2 staging=$2/rollgate-joining-$3; shift 3
# A shared lock fails immediately (-n) for as long as etcd holds the exclusive lock.
is_running() { [ -e "$staging/lock" ] && ! flock -s -n "$staging/lock" true; }
# If etcd is running, sends it signal $1 and waits up to 20 s for the lock. Fails if etcd has not exited by
# then.
signal() { ! is_running || { kill -s "$1" "$(cat "$staging/pid")"; flock -s -w 20 "$staging/lock" true; }; }
# SIGKILL is safe, because no acknowledged write depends on a learner.
stop_etcd() { signal TERM || signal KILL || { echo "could not stop the etcd process in $staging" >&2; exit 1; }; }
case $action in
  # Prints the member ID of each incomplete sync, one per line.
  list) find "$data/" -mindepth 1 -maxdepth 1 -name 'rollgate-joining-*' | sed 's/.*-//' ;;
  # Starts the command in ARG... in the background, with its data in $staging/data. Standard input is the
  # configuration file, if any. The caller must have created the regular file `proxy`, which makes etcd
  # refuse to start on DATA_DIR and so blocks the unit. DATA_DIR must not contain etcd data (`member`) yet.
  begin)
    [ -f "$data/proxy" ] && [ ! -e "$data/member" ] || { echo "$data is not prepared for the initial sync" >&2; exit 1; }
    # mkdir fails if this sync was already started. etcd inherits descriptor 4 and with it the lock, and
    # setsid lets etcd outlive this session.
    umask 077; mkdir "$staging" && cat >"$staging/config" && exec 4>"$staging/lock" && flock 4 || exit 1
    setsid "$@" </dev/null >"$staging/log" 2>&1 &
    echo $! >"$staging/pid" ;;
  # Prints `ended` (not running), `works` (wrote data within the last ARG seconds) or `idle`, followed by the
  # last three log lines that are not informational.
  status)
    if ! is_running; then echo ended; elif find "$staging" -type f ! -name log -newermt "-$1 seconds" | grep -q .; then echo works; else echo idle; fi
    [ ! -e "$staging/log" ] || grep -v '"level":"info"' "$staging/log" | tail -n 3 | cut -c 1-500 ;;
  # Stops etcd and moves the synced data into DATA_DIR, unless an earlier attempt already moved it. In both
  # cases, the staging directory is deleted only if the data is in place and flushed.
  commit) stop_etcd; [ ! -e "$staging/data/member" ] || mv -T "$staging/data/member" "$data/member" && [ -d "$data/member" ] && flush "$data/" && rm -rf "$staging" ;;
  # Stops etcd and deletes the incomplete data.
  drop) stop_etcd; rm -rf "$staging" ;;
esac
