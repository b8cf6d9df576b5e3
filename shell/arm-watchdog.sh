# `$1` the name, `$2` after how long it is done, ms, `$3` who waits until then, then the script and its arguments.
. ./lock-watchdog.sh
. ./lasts.sh
echo $(($(now) + $1)) >"$file.new" && mv "$file.new" "$file" || exit 1
waiting=$2; shift 2
exec 8>"$file.alive"; flock -n 8 || exit 0
lasts || {
  rm -f "$file" "$file.alive"
  echo 'the watchdog process would be killed at SSH logout (set KillUserProcesses=no in logind.conf on this host)' >&2; exit 1
}
setsid /bin/sh -c "$waiting" rollgate "$file" "$@" 9>&- </dev/null >/dev/null 2>&1 &
