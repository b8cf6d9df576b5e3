# Starts the systemd timers that stop-timers.sh recorded, and removes the state file. Called by restarts.ts.
# Arguments: the state file, then the permitted timers. Other units in the file are ignored, because the
# owner of the data can edit the file and must not control what root starts.
record=$1; shift
as_owner test -e "$record" || exit 0
for unit; do ! as_owner grep -qxF "$unit" "$record" || as_root systemctl start "$unit" || exit; done
as_owner rm -f "$record"
