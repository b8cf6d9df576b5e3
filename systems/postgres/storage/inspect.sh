# Prints what is in the way of a change, a line each: a word and what was seen. `$2` the directory that is wanted, or nothing.
. ./places.sh
. ./exchange.sh
. ../../../shell/lasts.sh
place=$(place_for "$1") entry=$(pivot_for "$1")
for name in postgres psql pg_basebackup pg_verifybackup pg_checksums pg_controldata pg_waldump; do
  [ -x "$bin/$name" ] || echo "program $bin/$name"
done
for name in flock setsid cmp od; do command -v "$name" >/dev/null || echo "program $name"; done
lasts || echo 'ends KillUserProcesses'
find "$real/pg_wal" "$real/pg_tblspc" "$real/base" -maxdepth 1 -type l -printf 'apart %p, a link to %l\n'
awk -v real="$real" 'index($5, real "/") == 1 { print "apart " $5 ", a mount point" }' /proc/self/mountinfo
[ -L "$entry" ] || awk -v real="$real" '$5 == real { print "mounted " real; exit }' /proc/self/mountinfo
find "$real" -maxdepth 2 ! -type l ! -readable ! -user "$(id -u)" -printf 'unreadable %p\n' -quit
[ ! -L "$data" ] || [ "$entry" != "$data" ] || echo "left $real"
[ -w "${data%/*}/" ] || echo "closed ${data%/*}"
if trial=$(mktemp -d "$entry.rollgate-trial.XXXXXX"); then
  mkdir "$trial/a" && ln -s nowhere "$trial/b" && exchange "$trial/a" "$trial/b" || echo "exchange ${entry%/*}"
  rm -r "$trial"
else echo "closed ${entry%/*}"; fi
case $(readlink -m "$place")/ in "$real"/*) echo "inside $place" ;; esac
# What an earlier attempt has made there is removed first.
ours=0
if [ -n "$pivot" ] && [ -d "$other" ] && [ "$(readlink -f "$other")" = "$(readlink -f "$place")" ]; then ours=$(du -sk "$other/" | cut -f 1)
elif [ -e "$place" ] && [ -n "$(ls -A "$place")" ]; then echo "taken $place"
elif [ -z "$pivot" ] && [ -e "$entry.rollgate-other" ]; then echo "taken $entry.rollgate-other"; fi
above=$place; until [ -e "$above" ]; do above=$(dirname "$above"); done
[ -d "$above" ] && [ -w "$above" ] && { [ "$above" != "$place" ] || [ -O "$place" ]; } || echo "closed $place"
needed=$(($(du -sk "$real" | cut -f 1) * 11 / 10240 + 64)) free=$((($(df -k --output=avail "$above" | tail -n 1) + ours) / 1024))
[ "$free" -ge "$needed" ] || echo "room $free MiB free at $above, $needed MiB required"
