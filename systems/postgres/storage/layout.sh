# Included by all scripts of a storage change, which moves a PostgreSQL node to another directory or changes
# its data checksums by swapping in a second copy (a storage) of the data directory. Shifts the first argument
# into `$data`. Before and after that cutover, `$pivot` leads to the copy in use, and `$inactive` to the other:
#
#   `$data` is      requested     `$pivot`  new copy              cutover swaps `$pivot` with
#   /pg             nothing       /pg       /pg.rollgate-other    the new copy
#   /pg -> /a/pg    nothing       /a/pg     /a/pg.rollgate-other  the new copy
#   /pg -> /a/pg    /pg           /pg       /pg.rollgate-other    the new copy
#   either          /b/pg         /pg       /b/pg                 the link /pg.rollgate-other -> /b/pg
#
# `read_state NAME` prints the file `$work/NAME`, or nothing. A change writes these files in order:
#
# 1. bin, libraries, wanted (the change's ID), pivot, run (the run's ID): The change has started.
# 2. copied: The base backup is complete, and contains the marker `rollgate-new`.
# 3. position: The node's table checksums were recorded at this LSN, for validation.
# 4. made: Both storages are complete. The cutover may now mark the original `rollgate-old` and swap them.
. ../clone/state.sh
. ../clone/data-directory.sh
data=$1 work=$1.rollgate-storage; shift
real_data=$(cd "$data" && pwd -P) || exit
pivot=$(read_state pivot); inactive=${pivot:-$data}.rollgate-other
# Each storage has a marker file. Either one suffices, because the other storage may be broken or partially
# removed.
is_cut_over() { [ -n "$pivot" ] && { [ -e "$inactive/rollgate-old" ] || [ -e "$data/rollgate-new" ]; }; }
# `server_env NAME` prints an environment variable of the running server.
server_env() { tr '\0' '\n' 2>/dev/null <"/proc/$(server_pid "$data")/environ" | sed -n "s/^$1=//p"; }
# Fall back to the directory in postmaster.opts, which reads like `/usr/bin/postgres "-D" "/data"`.
bin=$(read_state bin); [ -x "$bin/postgres" ] || bin=$(sed 's/ ".*//; s,/[^/]*$,,; q' "$data/postmaster.opts")
# Use the running server's library path, or the recorded one. `grep .` fails on empty output.
libraries=$(server_env LD_LIBRARY_PATH | grep . || read_state libraries); [ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
checksum_version() { control_value "$bin" "$1" 'Data page checksum version'; }
# The remaining functions take the requested directory, which is empty if the location does not change.
#
# Tests whether the data is already there. A link to the data counts, unless that link is `$data` itself.
# Requesting `$data` then means that the link is to be replaced with a real directory.
is_data_at() { [ -z "$1" ] || [ "$(readlink -f "${1%/*}/")/${1##*/}" = "$real_data" ] || { [ "$1" != "$data" ] && [ "$(readlink -f "$1")" = "$real_data" ]; }; }
# Prints the path to swap. If the data stays in place, that is the real directory, so a link to it is
# preserved.
pivot_for() { if is_data_at "$1"; then echo "$real_data"; else echo "$data"; fi; }
# Prints where to create the new storage: next to the pivot if the active storage occupies the requested path.
new_storage_for() { if is_data_at "$1" || [ "$1" = "$data" ]; then echo "$(pivot_for "$1").rollgate-other"; else echo "$1"; fi; }
