# Checks the directories that an upgrade creates or renames, and prints `PROBLEM PATH` lines for check.ts.
# The configuration directories are empty strings unless each version has its own.
state_dir=$1 old_data=$2 retired_data=$3 staged_data=$4 old_config=$5 new_config=$6 major=$7
. ./default-cluster.sh
closest() { path=$1; until [ -e "$path" ]; do path=$(dirname "$path"); done; echo "$path"; }
mount_of() { df -P "$(closest "$1")/" | sed '1d; s/.*% *//'; }
check_writable() { [ -w "$(closest "$1")" ] || echo "unwritable $(closest "$1")"; }
check_unused() { if [ -L "$1" ] || { [ -e "$1" ] && [ -n "$(ls -A "$1" 2>&1)" ]; }; then echo "occupied $1"; fi; check_writable "$1"; }

check_writable "$state_dir"
if find_default_cluster "$new_config" "$major"; then echo "default-cluster $default_data"
elif [ -n "$new_config" ]; then check_unused "$new_config"; fi
if [ -n "$new_config" ]; then check_writable "$old_config"; fi
[ "$default_data" = "$staged_data" ] || check_unused "$staged_data"
if [ "$retired_data" != "$old_data" ] && [ -e "$retired_data" ]; then echo "occupied $retired_data"; fi
# A volume inside the data directory would move with the old data, and cover the new files after a reboot.
findmnt -lno TARGET | while read -r target; do
  case $target in "$old_data" | "$staged_data") echo "mount-point $target" ;; "$old_data"/*) echo "inner-mount $target" ;; esac
done
# OverlayFS rejects the rename of a directory of a lower layer, and `mv` then copies and deletes it, which is not atomic.
# A rename onto a directory that is not empty always fails, but reports that condition first.
if [ "$(stat -fc %T "$old_data")" = overlayfs ]; then
  if trial=$(mktemp -d "$old_data.rollgate-XXXXXX") && mkdir "$trial/entry"; then
    LC_ALL=C mv -T "$old_data" "$trial" 2>&1 | grep -q inter-device && echo "image-layer $old_data"
    rmdir "$trial/entry" "$trial"
  else echo "unwritable $(dirname "$old_data")"; fi
fi
# A volume that is mounted for the new version is the operator's choice. Any other one is an accident.
old_volume=$(mount_of "${old_data%/*}/") new_volume=$(mount_of "${staged_data%/*}/")
case $new_volume in "$old_volume" | *"$major"*) ;; *) echo "other-volume $staged_data" ;; esac
