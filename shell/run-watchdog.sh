# A process of its own, which a lost connection does not end. `$1` the deadline, then the script and its arguments.
. ./watchdog-files.sh
file=$1; shift
while :; do
  exec 9>"$file.lock"; flock 9
  [ -e "$file" ] || { rm -f "$file.alive" "$file.lock"; rmdir "${file%/*}" 2>/dev/null; exit; }
  ! [ "$(now)" -ge "$(cat "$file")" ] || break
  exec 9>&-; sleep 0.2
done
mv "$file" "$file.runs"; exec 9>&-
text=$1; shift
/bin/sh -c "$text" rollgate "$@" 8>&-
# Whoever sets it again meanwhile must not take this process for one that waits.
exec 9>"$file.lock"; flock 9
rm -f "$file.runs" "$file.alive" "$file.lock"; rmdir "${file%/*}" 2>/dev/null
