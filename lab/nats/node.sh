#!/bin/sh
# Usage: node.sh DIR start|stop|status
# Controls a sample NATS node, as the service command that cluster.ts configures. DIR contains nats.conf, the
# data and the `release` symlink. `status` prints the PID, or nothing if the node is stopped.
dir=$1 verb=$2

# Prints the PID if the node is running. A zombie has no /proc/PID/exe, so it counts as stopped.
pid() {
  pid=$(cat "$dir/pid" 2>/dev/null) || return 1
  case $(readlink "/proc/$pid/exe") in */nats-server*) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    # `exec` keeps the PID of the shell, so the server can report its own PID as a tag.
    setsid sh -c 'echo $$ >"$1/pid"; NODE_TAG=pid:$$ exec "$1/release/nats-server" -c "$1/nats.conf"' sh "$dir" \
      </dev/null >>"$dir/log" 2>&1 &
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
esac
