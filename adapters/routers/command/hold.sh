# Runs the `routing.hold` command, but only while the watchdog that would resume the clients is armed. Called
# by router.ts. Arguments: the name of the watchdog, then the command.
# A delayed script can arrive after the watchdog has fired, and nothing would then end the pause.
. ../../shell/watchdog-files.sh
is_armed "$1" || { echo 'clients were not paused, because the watchdog timer that would resume them is no longer active' >&2; exit 1; }
shift; "$@"
