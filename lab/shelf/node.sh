#!/bin/sh
# node.sh DIR start|stop|status|version|check|install [VERSION]: how the team of shelf runs a node by hand. DIR has its
# settings, its data, and a link to the release that it runs.
dir=$1 verb=$2 version=$3
set -a; . "$dir/settings"; set +a

# A process that has ended has no program any more, even if nobody has waited for it yet.
pid() {
  pid=$(cat "$dir/pid" 2>/dev/null) || return 1
  case $(readlink "/proc/$pid/exe") in */shelf*) echo "$pid" ;; *) return 1 ;; esac
}

case $verb in
  status) pid || true ;;
  start)
    [ -z "$(pid)" ] || exit 0
    # A node that rollgate lets join does not start before its turn, and founds no cluster on its empty directory.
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
