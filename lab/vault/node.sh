#!/bin/sh
# Usage: node.sh DIR start|stop|status
# Controls a sample Vault node, as the service command that cluster.ts configures. DIR contains vault.hcl,
# the data and the `release` symlink. `status` prints the PID, or nothing if the node is stopped.
dir=$1 verb=$2

# Prints the PID if the node is running. A zombie has no /proc/PID/exe, so it counts as stopped.
pid() {
  read -r pid 2>/dev/null <"$dir/pid" || return 1
  case $(readlink "/proc/$pid/exe") in */vault) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    setsid "$dir/release/bin/vault" server "-config=$dir/vault.hcl" </dev/null >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
esac
