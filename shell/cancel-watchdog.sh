# `$1` the name.
. ./lock-watchdog.sh
rm -f "$file"
! flock -n "$file.alive" true || { rm -f "$file.alive" "$file.lock"; rmdir "$dir" 2>/dev/null; }
true
