# `$1` the data directory, which is taken from the arguments. `$work` beside it has the checkpoints of a change. The storage that
# serves is at `$pivot`, the other one at `$other`; each is a directory or a link to one, and a cutover exchanges the two.
. ../clone/state.sh
. ../clone/data-directory.sh
data=$1 work=$1.rollgate-storage; shift
real=$(cd "$data" && pwd -P) || exit
pivot=$(read_state pivot); other=${pivot:-$data}.rollgate-other
# Either storage tells, for the other may be half removed or broken.
is_cut_over() { [ -n "$pivot" ] && { [ -e "$other/rollgate-old" ] || [ -e "$data/rollgate-new" ]; }; }
# What its service has set for the node.
given() { tr '\0' '\n' 2>/dev/null <"/proc/$(server_pid "$data")/environ" | sed -n "s/^$1=//p"; }
bin=$(read_state bin); [ -x "$bin/postgres" ] || bin=$(sed 's/ ".*//; s,/[^/]*$,,; q' "$data/postmaster.opts")
libraries=$(given LD_LIBRARY_PATH | grep . || read_state libraries); [ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
checksums_of() { control_value "$bin" "$1" 'Data page checksum version'; }
# `$1` the directory that is wanted, or nothing: whether the data lies there, what a cutover exchanges, where the new storage is made.
is_there() { [ -z "$1" ] || [ "$(readlink -f "${1%/*}/")/${1##*/}" = "$real" ] || { [ "$1" != "$data" ] && [ "$(readlink -f "$1")" = "$real" ]; }; }
pivot_for() { if is_there "$1"; then echo "$real"; else echo "$data"; fi; }
place_for() { if is_there "$1" || [ "$1" = "$data" ]; then echo "$(pivot_for "$1").rollgate-other"; else echo "$1"; fi; }
