# Checks the directories that an upgrade creates or renames, and prints `PROBLEM PATH` lines for check.ts. Read-only.
# The configuration directories are empty strings unless each version has its own.
state_dir=$1 old_data=$2 retired_data=$3 staged_data=$4 old_config=$5 new_config=$6
closest() { path=$1; until [ -e "$path" ]; do path=$(dirname "$path"); done; echo "$path"; }
mount_of() { df -P "$(closest "$1")/" | sed '1d; s/.*% *//'; }
check_writable() { [ -w "$(closest "$1")" ] || echo "unwritable $(closest "$1")"; }
check_unused() { if [ -e "$1" ] && [ -n "$(ls -A "$1" 2>&1)" ]; then echo "occupied $1"; fi; check_writable "$1"; }

check_writable "$state_dir"
check_unused "$staged_data"
if [ -n "$new_config" ]; then check_unused "$new_config"; check_writable "$old_config"; fi
if [ "$retired_data" != "$old_data" ] && [ -e "$retired_data" ]; then echo "occupied $retired_data"; fi
if [ "$(mount_of "$old_data")" != "$(mount_of "$staged_data")" ]; then
  if [ "$retired_data" != "$old_data" ]; then echo "mount-point $old_data"
  # A volume that is mounted for the new version is the operator's choice. Any other one is an accident.
  elif ! mount_of "$staged_data" | grep -qF "$7"; then echo "other-volume $staged_data"; fi
fi
