# `$1` the data directory, which is taken from the arguments. `$state` beside it has the checkpoints of a change. The storage that
# serves is at `$pivot`, the other one at `$other`; each is a directory or a link to one, and a cutover exchanges the two.
. ../../../shell/flush.sh
data=$1 state=$1.rollgate-storage; shift
fail() { echo "$*" >&2; exit 1; }
noted() { [ ! -e "$state/$1" ] || cat "$state/$1"; }
note() { printf '%s\n' "$2" >"$state/$1.new" && flush "$state/$1.new" && mv "$state/$1.new" "$state/$1" && flush "$state" || exit; }
real=$(cd "$data" && pwd -P) || exit
pivot=$(noted pivot); other=${pivot:-$data}.rollgate-other
# Either storage tells, for the other may be half removed or broken.
is_cut_over() { [ -n "$pivot" ] && { [ -e "$other/rollgate-old" ] || [ -e "$data/rollgate-new" ]; }; }
# Prints the process of the server that works in a directory. Its number may be another one's by now.
server_in() { set -- "$1" "$(sed 1q "$1/postmaster.pid" 2>/dev/null)"; [ -n "$2" ] && works_in "$@" && echo "$2"; }
works_in() { [ "$(readlink "/proc/$2/cwd")" = "$(readlink -f "$1")" ]; }
# What its service has set for the node.
given() { tr '\0' '\n' 2>/dev/null <"/proc/$(server_in "$data")/environ" | sed -n "s/^$1=//p"; }
bin=$(noted bin); [ -x "$bin/postgres" ] || bin=$(sed 's/ ".*//; s,/[^/]*$,,; q' "$data/postmaster.opts")
libraries=$(given LD_LIBRARY_PATH | grep . || noted libraries); [ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
control() { LC_ALL=C "$bin/pg_controldata" "$1" | sed -n "s/^$2: *//p" | grep .; }
checksums_of() { control "$1" 'Data page checksum version'; }
# `$1` the directory that is wanted, or nothing: whether the data lies there, what a cutover exchanges, where the new storage is made.
is_there() { [ -z "$1" ] || [ "$(readlink -f "${1%/*}/")/${1##*/}" = "$real" ] || { [ "$1" != "$data" ] && [ "$(readlink -f "$1")" = "$real" ]; }; }
pivot_for() { if is_there "$1"; then echo "$real"; else echo "$data"; fi; }
place_for() { if is_there "$1" || [ "$1" = "$data" ]; then echo "$(pivot_for "$1").rollgate-other"; else echo "$1"; fi; }
