# Manages the initial sync of a joining etcd member: a first start outside its systemd unit, during which it
# receives the cluster's data. first-start.ts runs this script on the member's host.
#
# A joining member needs `initial-cluster*` settings that describe the current cluster, and rollgate does not
# edit the operator's unit. etcd therefore syncs into a staging directory first. Once the data is moved into
# place, the unit can start, because etcd ignores those settings if it has data.
. ../../../shell/flush.sh
action=$1 data_dir=$2 member_id=$3 stall_seconds=$4
# The remaining arguments are the etcd command line for `start`.
shift 4

# The member ID in the name keeps a delayed worker from affecting a later attempt.
staging_dir=$data_dir/rollgate-joining-$member_id
running_lock=$staging_dir/lock pid_file=$staging_dir/pid log_file=$staging_dir/log
staged_data=$staging_dir/data/member final_data=$data_dir/member
# etcd does not start on a directory that contains a regular file of this name. The caller creates the file.
unit_blocker=$data_dir/proxy

fail() { echo "$1" >&2; exit 1; }
is_running() { [ -e "$running_lock" ] && ! flock --shared --nonblock "$running_lock" true; }
wrote_data_recently() { find "$staging_dir" -type f ! -name log -newermt "-$stall_seconds seconds" | grep -q .; }

stop_etcd() {
  # SIGKILL is safe, because no acknowledged write depends on a member that is still joining.
  for signal in TERM KILL; do
    if is_running; then
      kill -s "$signal" "$(cat "$pid_file")"
      flock --shared --wait 20 "$running_lock" true
    fi
  done
  if is_running; then fail "could not stop the etcd process in $staging_dir"; fi
}

case $action in
  start)
    if [ ! -f "$unit_blocker" ] || [ -e "$final_data" ]; then fail "$data_dir is not prepared for the initial sync"; fi
    umask 077
    # mkdir fails if this sync was already started.
    mkdir "$staging_dir" || exit 1
    # Standard input is etcd's configuration file, if it uses one.
    cat >"$staging_dir/config" || exit 1
    # etcd inherits descriptor 4, and so holds the lock until it exits. setsid lets it outlive this session.
    exec 4>"$running_lock"
    flock --exclusive 4 || exit 1
    setsid "$@" </dev/null >"$log_file" 2>&1 &
    echo $! >"$pid_file" ;;
  # Prints the state, followed by the last warnings and errors in the log.
  status)
    if ! is_running; then echo stopped
    elif wrote_data_recently; then echo syncing
    else echo stalled
    fi
    if [ -e "$log_file" ]; then grep -v '"level":"info"' "$log_file" | tail -n 3 | cut -c 1-500; fi ;;
  commit)
    stop_etcd
    # An earlier attempt may already have moved the data.
    if [ -e "$staged_data" ]; then mv -T "$staged_data" "$final_data" || exit; fi
    if [ ! -d "$final_data" ]; then fail "$data_dir contains no synced data"; fi
    flush "$data_dir/" || exit
    rm -rf "$staging_dir" ;;
  discard)
    stop_etcd
    rm -rf "$staging_dir" ;;
  # Prints the member ID of each incomplete sync, one per line.
  list) find "$data_dir/" -mindepth 1 -maxdepth 1 -name 'rollgate-joining-*' | sed 's/.*-//' ;;
esac
