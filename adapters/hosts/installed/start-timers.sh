# Starts the systemd timers that stop-timers.sh recorded, and removes the state file. Called by restarts.ts.
# Arguments: the state file, then the permitted timers. Other units in the file are ignored, because the
# owner of the data can edit the file and must not control what root starts.
state_file=$1; shift
as_owner test -e "$state_file" || exit 0
for unit; do
  if as_owner grep -qxF "$unit" "$state_file"; then
    # A failure exits with the status of systemctl, and keeps the state file for a retry.
    as_root systemctl start "$unit" || exit
  fi
done
as_owner rm -f "$state_file"
