# Prints the state of a job for job.ts, or nothing if it has not started. The arguments are those of start-job.sh.
job=${1:-${HOME-}/.rollgate-tasks}/$2
[ -L "$job/pid" ] || exit 0
pid=$(readlink "$job/pid")
# The command line rules out a reused process ID. The exit code is read afterward, because the job may end meanwhile.
if { cat "/proc/$pid/cmdline" || ps -ww -o args= -p "$pid"; } 2>/dev/null | grep -qaF "$job"; then echo "running $pid"; fi
[ ! -e "$job/code" ] || sed 's/^/code /' "$job/code"
[ ! -e "$job/changes" ] || cat "$job/changes"
echo "log $job/output"
tail -c 2000 "$job/output" | tr -d '\r' | tail -n 20 | sed 's/^/output /'
