# Describes the process in the PID file `$2` of the data directory `$1`, for `serviceObstacles`. Prints `PID
# COMMAND UNIT` and, on a second line, the process owner. Prints nothing if the process is not running.
. ./unit-of.sh
pid_file=$1/$2 pid=''
if [ -e "$pid_file" ]; then read -r pid <"$pid_file"; fi
if [ -z "$pid" ] || [ ! -e "/proc/$pid" ]; then exit 0; fi
echo "$pid $(cat "/proc/$pid/comm") $(unit_of "$pid")"; stat -c %U "/proc/$pid"
