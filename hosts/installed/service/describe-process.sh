# `$pid`: what of its process shows whether it is the one that is looked for.
case $pid in '' | 0) pid='' ;; *[!0-9]*) echo "$pid is not a process ID" >&2; exit 1 ;; esac
if [ -n "$pid" ] && stat=$(cat "/proc/$pid/stat" 2>/dev/null); then
  exe=$(readlink "/proc/$pid/exe"); cwd=$(readlink "/proc/$pid/cwd")
  # One that has ended meanwhile shows neither.
  stat=$(cat "/proc/$pid/stat" 2>/dev/null) || exit 0
  echo "pid $pid"
  echo "stat $stat"
  echo "exe $exe"
  echo "cwd $cwd"
  echo "boot $(sed -n 's/^btime //p' /proc/stat) $(cat /proc/sys/kernel/random/boot_id)"
fi
