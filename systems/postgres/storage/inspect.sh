# Usage: inspect.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Checks that this host can create a second copy of a PostgreSQL data directory (`$storage`), and swap it in
# at a later cutover. That moves the node to NEW_DIRECTORY, or changes its data checksums. For example:
#
#   `$data` is      requested     `$entry`  new copy              cutover swaps `$entry` with
#   /pg             nothing       /pg       /pg.rollgate-other    the new copy
#   /pg -> /a/pg    nothing       /a/pg     /a/pg.rollgate-other  the new copy
#   /pg -> /a/pg    /pg           /pg       /pg.rollgate-other    the new copy
#   either          /b/pg         /pg       /b/pg                 the link /pg.rollgate-other -> /b/pg
#
# Each problem is printed as `keyword detail`, which inspect.ts turns into a message. The comments below
# start with their keywords.
#
# layout.sh shifts DATA_DIRECTORY into `$data` (resolved in `$real_data`), so `$1` is NEW_DIRECTORY, which may
# be empty. `$pivot` is the `$entry` that an earlier attempt recorded, or is empty. That attempt's copy is at
# `$inactive`, which is `$pivot.rollgate-other`.
. ./layout.sh
. ./exchange.sh
. ../../../shell/lasts.sh
storage=$(new_storage_for "$1") entry=$(pivot_for "$1")
# program: A binary is missing. `$bin` is the directory of the server's binaries.
for name in postgres psql pg_basebackup pg_verifybackup pg_checksums pg_controldata pg_waldump; do
  [ -x "$bin/$name" ] || echo "program $bin/$name"
done
for name in flock setsid cmp od; do command -v "$name" >/dev/null || echo "program $name"; done
# ends: systemd-logind would kill background jobs when the worker disconnects.
lasts || echo 'ends KillUserProcesses'
# apart: Some data is on a linked or mounted path, which the swap does not cover. Field 5 is the mount point.
find "$real_data/pg_wal" "$real_data/pg_tblspc" "$real_data/base" -maxdepth 1 -type l -printf 'apart %p, a link to %l\n'
awk -v real="$real_data" 'index($5, real "/") == 1 { print "apart " $5 ", a mount point" }' /proc/self/mountinfo
# mounted: A mount point cannot be renamed, although a link to it can.
[ -L "$entry" ] || awk -v real="$real_data" '$5 == real { print "mounted " real; exit }' /proc/self/mountinfo
# unreadable: Another user's file would make the base backup fail.
find "$real_data" -maxdepth 2 ! -type l ! -readable ! -user "$(id -u)" -printf 'unreadable %p\n' -quit
# left: The data directory is a link whose current target will be abandoned, so no setting may refer to it.
[ ! -L "$data" ] || [ "$entry" != "$data" ] || echo "left $real_data"
# closed: A directory is not writable.
[ -w "${data%/*}/" ] || echo "closed ${data%/*}"
# exchange: The host cannot swap a directory and a link atomically.
if trial=$(mktemp -d "$entry.rollgate-trial.XXXXXX"); then
  mkdir "$trial/a" && ln -s nowhere "$trial/b" && exchange "$trial/a" "$trial/b" || echo "exchange ${entry%/*}"
  rm -r "$trial"
else echo "closed ${entry%/*}"; fi
# inside: The new copy would be deleted together with the old one.
case $(readlink -m "$storage")/ in "$real_data"/*) echo "inside $storage" ;; esac
# taken: A required path is occupied. An earlier attempt's copy will be removed, so it counts as free space.
reclaimable=0
if [ -n "$pivot" ] && [ -d "$inactive" ] && [ "$(readlink -f "$inactive")" = "$(readlink -f "$storage")" ]; then reclaimable=$(du -sk "$inactive/" | cut -f 1)
elif [ -e "$storage" ] && [ -n "$(ls -A "$storage")" ]; then echo "taken $storage"
elif [ -z "$pivot" ] && [ -e "$entry.rollgate-other" ]; then echo "taken $entry.rollgate-other"; fi
# closed: The nearest existing ancestor must be writable. If `$storage` itself exists, this user must own it.
ancestor=$storage; until [ -e "$ancestor" ]; do ancestor=$(dirname "$ancestor"); done
[ -d "$ancestor" ] && [ -w "$ancestor" ] && { [ "$ancestor" != "$storage" ] || [ -O "$storage" ]; } || echo "closed $storage"
# room: The disk must have space for the data plus 10% and 64 MiB. `* 11 / 10240` is 1.1 times KiB, in MiB.
needed=$(($(du -sk "$real_data" | cut -f 1) * 11 / 10240 + 64)) free=$((($(df -k --output=avail "$ancestor" | tail -n 1) + reclaimable) / 1024))
[ "$free" -ge "$needed" ] || echo "room $free MiB free at $ancestor, $needed MiB required"
