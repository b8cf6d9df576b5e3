# `$1`: the errand that lets clients go when nobody else does; nobody is held without it. Then the program that holds them.
. ../../shell/watchdog-files.sh
waits "$1" || { echo 'clients were not paused, because the watchdog timer that would resume them is no longer active' >&2; exit 1; }
shift; "$@"
