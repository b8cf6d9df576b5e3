#!/bin/sh
# node.sh DIR start|stop|status: how a team runs a node of Valkey by hand. DIR has its configuration, its data, and a
# link to the release that it runs.
dir=$1 verb=$2

# A process that has ended has no program any more, even if nobody has waited for it yet.
pid() {
  read -r pid 2>/dev/null <"$dir/pid" || return 1
  case $(readlink "/proc/$pid/exe") in */valkey-server*) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    setsid "$dir/release/bin/valkey-server" "$dir/valkey.conf" </dev/null >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
    ;;
  stop)
    pid=$(pid) || exit 0
    kill "$pid"
    while [ -n "$(pid)" ]; do sleep 0.02; done
    ;;
esac
