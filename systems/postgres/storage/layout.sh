# Included by all scripts of a storage change. Consumes the first argument, the data directory (`$data`,
# resolved in `$real_data`). The active storage is at `$pivot` and the other one at `$inactive`. Each is a
# directory or a symbolic link, and a cutover swaps the two. The state files in `$work` include:
#
# - wanted, run: The IDs of the change and of the run that started it.
# - copied: The base backup is complete.
# - position: The LSN of the recorded table checksums.
# - made: Both storages are complete.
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
libraries=$(server_env LD_LIBRARY_PATH | grep . || read_state libraries); [ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
checksum_version() { control_value "$bin" "$1" 'Data page checksum version'; }
# These functions take the requested directory, which is empty if the location does not change. They test
# whether the data is already there, print the path that a cutover swaps, and print the path of the new
# storage.
is_data_at() { [ -z "$1" ] || [ "$(readlink -f "${1%/*}/")/${1##*/}" = "$real_data" ] || { [ "$1" != "$data" ] && [ "$(readlink -f "$1")" = "$real_data" ]; }; }
pivot_for() { if is_data_at "$1"; then echo "$real_data"; else echo "$data"; fi; }
new_storage_for() { if is_data_at "$1" || [ "$1" = "$data" ]; then echo "$(pivot_for "$1").rollgate-other"; else echo "$1"; fi; }
