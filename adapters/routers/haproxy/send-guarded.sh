# Sends the commands `$2` to the HAProxy socket `$1`, but only while the watchdog `$3`, which undoes them, is
# armed. Called by router.ts.
#
# After a switchover, the commands disable health checks and mark the new primary as up. The watchdog is a
# timer on this host that enables the checks again. If it has already fired, they would stay disabled.
. ../../shell/watchdog-files.sh
is_armed "$3" || { echo 'HAProxy was not changed, because the watchdog timer that would undo the change is no longer active' >&2; exit 1; }
. ./send.sh
