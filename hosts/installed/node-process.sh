# Prints the process in the file `$2` of the data directory `$1`, its program and the service of systemd that it is in, if it lives, and
# then whose it is.
. ./unit-of.sh
pid=''
[ ! -e "$1/$2" ] || read -r pid <"$1/$2"
[ -z "$pid" ] || [ ! -e "/proc/$pid" ] || { echo "$pid $(cat "/proc/$pid/comm") $(unit_of "$pid")"; stat -c %U "/proc/$pid"; }
