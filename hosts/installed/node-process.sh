# Describes the process in the PID file `$2` of the data directory `$1`, for `serviceObstacles`. Prints `PID
# COMMAND UNIT` and, on a second line, the process owner. Prints nothing if the process is not running.
. ./unit-of.sh
pid=''
[ ! -e "$1/$2" ] || read -r pid <"$1/$2"
[ -z "$pid" ] || [ ! -e "/proc/$pid" ] || { echo "$pid $(cat "/proc/$pid/comm") $(unit_of "$pid")"; stat -c %U "/proc/$pid"; }
