# Prints the `KEY VALUE` lines from which run.ts identifies the process `$pid`, which the preceding script
# sets. Prints nothing if the process is not running.
case $pid in '' | 0) pid='' ;; *[!0-9]*) echo "$pid is not a process ID" >&2; exit 1 ;; esac
if [ -n "$pid" ] && stat=$(cat "/proc/$pid/stat" 2>/dev/null); then
  exe=$(readlink "/proc/$pid/exe"); cwd=$(readlink "/proc/$pid/cwd")
  # Check again, because both links are empty if the process has just exited.
  stat=$(cat "/proc/$pid/stat" 2>/dev/null) || exit 0
  echo "pid $pid"
  echo "stat $stat"
  echo "exe $exe"
  echo "cwd $cwd"
  echo "boot $(sed -n 's/^btime //p' /proc/stat) $(cat /proc/sys/kernel/random/boot_id)"
fi
