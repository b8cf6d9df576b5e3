# Locks the state files of the watchdog named `$1` on descriptor 9, and shifts that argument. Included by
# arm-watchdog.sh and cancel-watchdog.sh. Sets `$dir` and `$file`, the deadline file (see watchdog-files.sh).
#
# A watchdog is a detached timer process that runs an undo action unless a worker cancels it in time:
#
#   $file     $file.runs   $file.alive   state
#   exists    absent       locked        armed
#   absent    absent       locked        canceled; the timer has not noticed yet
#   absent    exists       locked        the action is running
#   any       any          not locked    no timer; remaining files are stale
. ./watchdog-files.sh
set_watchdog_dir; file=$dir/$1; shift
# Retry, because an exiting watchdog may remove the lock file or the directory at the same time.
locked=
for _ in 1 2 3 4 5 6 7 8 9; do
  # The directory can be in /var/tmp, so an existing one must belong to this user and must not be a link.
  mkdir -m 700 "$dir" || { [ -O "$dir" ] && ! [ -L "$dir" ]; } || continue
  # `command` keeps a failed redirection from ending the shell. `-ef` detects that the locked file was
  # removed.
  command exec 9>"$file.lock" && flock -w 1 9 && [ "$file.lock" -ef /proc/self/fd/9 ] && locked=yes && break
done 2>/dev/null
[ -n "$locked" ] || { echo "could not lock $file.lock (check that $dir is owned by $(id -un))" >&2; exit 1; }
# Exit with 45 if the action is running. A marker without a live process is stale.
if [ -e "$file.runs" ]; then flock -n "$file.alive" true || exit 45; rm -f "$file.runs"; fi
