#!/bin/sh
# Usage: node.sh DIR start|stop|status|version|check|install [VERSION]
# Controls a shelf node, as the service and package commands that cluster.ts configures. DIR contains
# `settings` (the SHELF_* variables), the data and the `current` release symlink. `status` prints the PID, or
# nothing if the node is stopped. `check` fails if VERSION is not available.
dir=$1 verb=$2 version=$3
set -a; . "$dir/settings"; set +a

# Prints the PID if the node is running. A zombie has no /proc/PID/exe, so it counts as stopped.
pid() {
  pid=$(cat "$dir/pid" 2>/dev/null) || return 1
  case $(readlink "/proc/$pid/exe") in */shelf*) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    # rollgate records the progress of a joining node in a mode file. Such a node must not start before it is
    # ready, and must not bootstrap a new cluster from its empty directory.
    mode=$SHELF_DATA.rollgate-mode.json
    if [ -e "$mode" ]; then
      grep -Eq '"mode": *"(seeded|cluster)"' "$mode" || { echo "$SHELF_DATA is not ready: see $mode" >&2; exit 1; }
      unset SHELF_BOOTSTRAP
    fi
    setsid "$dir/current/shelf" serve </dev/null >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
  version) "$dir/current/shelf" version ;;
  check) [ -x "$SHELF_RELEASES/$version/shelf" ] ;;
  install) ln -sfn "$SHELF_RELEASES/$version" "$dir/new" && mv -fT "$dir/new" "$dir/current" ;;
esac
