# Appends the space-separated systemd timers in `$2` to the state file `$1`, so that they can be restarted
# after the run. stop-timers.sh runs this script as the owner of the data.
. ../../shell/flush.sh
for unit in $2; do echo "$unit"; done >>"$1" && flush "$1"
