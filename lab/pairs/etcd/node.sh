#!/bin/sh
# Usage: node.sh DIR start|stop|status
# Controls a sample etcd member, as the service command that members.ts configures. DIR contains `command`
# (shell code that executes etcd), the data and the `release` symlink. `status` prints the PID, or nothing if
# the member is stopped.
dir=$1 verb=$2

# Prints the PID if the member is running. A zombie has no /proc/PID/exe, so it counts as stopped.
pid() {
  pid=$(cat "$dir/pid" 2>/dev/null) || return 1
  case $(readlink "/proc/$pid/exe") in */etcd) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    setsid sh -c 'echo $$ >"$1/pid"; . "$1/command"' sh "$dir" </dev/null >>"$dir/log" 2>&1 &
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
esac
