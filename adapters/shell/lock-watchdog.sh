# Serializes changes to a watchdog, which is a detached timer process that runs an undo action unless a worker
# cancels it in time. The timer keeps the file with the suffix `.alive` locked until it exits.
. ./watchdog-files.sh
EXIT_ACTION_RUNNING=45
timer_is_alive() { ! flock -n "$1.alive" true; }

# `lock_watchdog DEADLINE_FILE` holds the lock on descriptor 9 until the script ends. It exits the script if
# the undo action is already running.
lock_watchdog() {
  state_dir=${1%/*} lock_file=$1.lock action_running_marker=$1.runs locked=no
  # Retry, because an exiting watchdog may remove the lock file or the directory at the same time.
  for _ in 1 2 3 4 5 6 7 8 9; do
    # The directory can be in /var/tmp, so an existing one must belong to this user and must not be a link.
    if ! mkdir -m 700 "$state_dir" && { [ ! -O "$state_dir" ] || [ -L "$state_dir" ]; }; then continue; fi
    # `command` keeps a failed redirection from ending the shell. `-ef` detects that the file was removed.
    if command exec 9>"$lock_file" && flock -w 1 9 && [ "$lock_file" -ef /proc/self/fd/9 ]; then locked=yes; break; fi
  done 2>/dev/null
  if [ "$locked" = no ]; then echo "could not lock $lock_file (check that $state_dir is owned by $(id -un))" >&2; exit 1; fi
  [ -e "$action_running_marker" ] || return 0
  if timer_is_alive "$1"; then exit "$EXIT_ACTION_RUNNING"; else rm -f "$action_running_marker"; fi
}
