# Defines `describe_process PID`, which prints the `KEY VALUE` lines from which process.ts identifies a server.
# It prints nothing if the process is not running.
describe_process() {
  pid=$1 boot_id=''
  case $pid in '' | 0) return 0 ;; *[!0-9]*) echo "$pid is not a process ID" >&2; return 1 ;; esac
  [ -e "/proc/$pid/stat" ] || return 0
  exe=$(readlink "/proc/$pid/exe"); cwd=$(readlink "/proc/$pid/cwd")
  # Read the state last, because both links are empty if the process has just exited.
  read -r stat 2>/dev/null <"/proc/$pid/stat" || return 0
  printf '%s\n' "pid $pid" "stat $stat" "exe $exe" "cwd $cwd"
  read -r boot_id </proc/sys/kernel/random/boot_id
  echo "boot $(sed -n 's/^btime //p' /proc/stat) $boot_id"
}
