# Usage: inspect.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Runs the host's preflight checks for a storage change: binaries, directory layout, permissions, atomic
# exchange, and free disk space for the data plus 10% and 64 MiB. NEW_DIRECTORY is empty if the location does
# not change. Each problem is printed as `keyword detail`, which `findings` in inspect.ts turns into a
# message. layout.sh defines the paths.
. ./layout.sh
. ./exchange.sh
. ../../../shell/lasts.sh
storage=$(new_storage_for "$1") entry=$(pivot_for "$1")
for name in postgres psql pg_basebackup pg_verifybackup pg_checksums pg_controldata pg_waldump; do
  [ -x "$bin/$name" ] || echo "program $bin/$name"
done
for name in flock setsid cmp od; do command -v "$name" >/dev/null || echo "program $name"; done
lasts || echo 'ends KillUserProcesses'
find "$real_data/pg_wal" "$real_data/pg_tblspc" "$real_data/base" -maxdepth 1 -type l -printf 'apart %p, a link to %l\n'
awk -v real="$real_data" 'index($5, real "/") == 1 { print "apart " $5 ", a mount point" }' /proc/self/mountinfo
[ -L "$entry" ] || awk -v real="$real_data" '$5 == real { print "mounted " real; exit }' /proc/self/mountinfo
find "$real_data" -maxdepth 2 ! -type l ! -readable ! -user "$(id -u)" -printf 'unreadable %p\n' -quit
[ ! -L "$data" ] || [ "$entry" != "$data" ] || echo "left $real_data"
[ -w "${data%/*}/" ] || echo "closed ${data%/*}"
if trial=$(mktemp -d "$entry.rollgate-trial.XXXXXX"); then
  mkdir "$trial/a" && ln -s nowhere "$trial/b" && exchange "$trial/a" "$trial/b" || echo "exchange ${entry%/*}"
  rm -r "$trial"
else echo "closed ${entry%/*}"; fi
case $(readlink -m "$storage")/ in "$real_data"/*) echo "inside $storage" ;; esac
# The data of an earlier attempt will be removed, so it counts as free space.
reclaimable=0
if [ -n "$pivot" ] && [ -d "$inactive" ] && [ "$(readlink -f "$inactive")" = "$(readlink -f "$storage")" ]; then reclaimable=$(du -sk "$inactive/" | cut -f 1)
elif [ -e "$storage" ] && [ -n "$(ls -A "$storage")" ]; then echo "taken $storage"
elif [ -z "$pivot" ] && [ -e "$entry.rollgate-other" ]; then echo "taken $entry.rollgate-other"; fi
ancestor=$storage; until [ -e "$ancestor" ]; do ancestor=$(dirname "$ancestor"); done
[ -d "$ancestor" ] && [ -w "$ancestor" ] && { [ "$ancestor" != "$storage" ] || [ -O "$storage" ]; } || echo "closed $storage"
needed=$(($(du -sk "$real_data" | cut -f 1) * 11 / 10240 + 64)) free=$((($(df -k --output=avail "$ancestor" | tail -n 1) + reclaimable) / 1024))
[ "$free" -ge "$needed" ] || echo "room $free MiB free at $ancestor, $needed MiB required"
