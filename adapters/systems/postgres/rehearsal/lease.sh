# `set_expiry SECONDS` has a timer remove the copy in `$root` after that time, even if no worker is left.
# shellcheck disable=SC2154
. ../clone/state.sh
set_expiry() (
  write_state "$root/expires" $(($(date +%s) + $1))
  cd / && mkdir -p "$root/timer" && exec 5>"$root/timer/alive" || exit
  flock -n 5 || exit 0
  # shellcheck disable=SC2016
  env -i PATH="$PATH" setsid sh -c 'while [ "$(date +%s)" -lt "$(cat "$1/expires")" ]; do sleep 2; done; exec sh "$1/remove" 5>&-' rollgate "$root" </dev/null >/dev/null 2>&1 &
  echo $! >"$root/timer/pid"
)
