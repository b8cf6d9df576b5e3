#!/bin/sh
# Usage: node.sh DIR start|stop|status
# Controls a sample ZooKeeper server, as the service command that cluster.ts configures. DIR contains zoo.cfg,
# the data and the `release` symlink. `status` prints the PID, or nothing if the server is stopped.
dir=$1 verb=$2

# Prints the PID if the server is running. A zombie has no /proc/PID/exe, so it counts as stopped.
pid() {
  pid=$(cat "$dir/pid" 2>/dev/null) || return 1
  case $(readlink "/proc/$pid/exe") in */java) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    setsid java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$(dirname "$0"):$dir/release/*" \
      org.apache.zookeeper.server.quorum.QuorumPeerMain "$dir/zoo.cfg" </dev/null >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
    while [ -z "$(pid)" ] && [ -e "/proc/$!/exe" ]; do sleep 0.02; done
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
esac
