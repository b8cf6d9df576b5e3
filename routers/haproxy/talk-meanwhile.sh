# As `talk.sh`, where `$3` is an errand that undoes it, without which it is not done.
. ../../shell/watchdog-files.sh
waits "$3" || { echo 'HAProxy was not changed, because the watchdog timer that would undo the change is no longer active' >&2; exit 1; }
. ./talk.sh
