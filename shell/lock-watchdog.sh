# `$1` the name; `$file` its deadline. Whoever waits for it holds `.alive`; `.runs` lies there while the script runs.
. ./watchdog-files.sh
place; file=$dir/$1; shift
# An errand that ends takes its lock away, and the last one the folder, perhaps at this moment.
locked=
for _ in 1 2 3 4 5 6 7 8 9; do
  mkdir -m 700 "$dir" || { [ -O "$dir" ] && ! [ -L "$dir" ]; } || continue
  command exec 9>"$file.lock" && flock -w 1 9 && [ "$file.lock" -ef /proc/self/fd/9 ] && locked=yes && break
done 2>/dev/null
[ -n "$locked" ] || { echo "could not lock $file.lock (check that $dir is owned by $(id -un))" >&2; exit 1; }
# 45: it is being done at this moment.
if [ -e "$file.runs" ]; then flock -n "$file.alive" true || exit 45; rm -f "$file.runs"; fi
