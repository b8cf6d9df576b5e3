# Where errands lie (`$dir`), and the time by which they are done, ms.

place() {
  home=$(getent passwd "$(id -u)" | cut -d : -f 6); [ -w "$home" ] || home=/var/tmp
  dir=$home/.rollgate-$(id -u)
}
now() { read -r up _ </proc/uptime; echo "${up%.*}${up#*.}0"; }
# For what only an errand would undo: a script of a worker that was frozen may come when that has been done already.
# `waits NAME` fails then.
waits() { place; [ -e "$dir/$1" ]; }
