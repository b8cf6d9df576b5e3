# Included by the scripts that create a major upgrade's target from a physical standby. Consumes the first
# argument, the data directory, and sets `$data` to its resolved path. The working directory `$work` contains
# the clone of the source (`$old`), the cluster of the new version (`$new`), and the state files that
# claim.sh and `HostState` in work.ts describe.
#
# `read_state NAME` prints a state file, or nothing if it is missing. `places` lists the tablespace
# directories. `identity` is the target's system identifier. It is recorded before the upgrade puts anything
# into `$data`, so data without it has another origin.
# shellcheck disable=SC2034
. ../clone/state.sh
. ../clone/data-directory.sh
data=$(readlink -m "$1") && shift && cd / || exit
work=$data.rollgate-major; old=$work/old new=$work/new
export LC_ALL=C
# The binary directories of the source's version and the target's version.
old_bin=$(read_state former) new_bin=$(read_state later)
is_empty() { [ -z "$(ls -A "$1" 2>/dev/null)" ]; }
# Prints `none`, `ours` (created by this upgrade) or `others`, based on the system identifier. An unfinished
# base backup has no control file yet, and counts as created by this upgrade.
data_origin() {
  if is_empty "$data"; then echo none
  elif [ -z "$(read_state identity)" ]; then echo others
  elif [ ! -e "$data/global/pg_control" ] || [ "$(control_value "$new_bin" "$data" 'Database system identifier')" = "$(read_state identity)" ]; then echo ours
  else echo others; fi
}
# `clear_tablespaces PATTERN` removes the matching entries from each tablespace directory.
clear_tablespaces() { read_state places | while read -r directory; do [ ! -d "$directory" ] || find "$directory/" -mindepth 1 -maxdepth 1 -name "$1" -exec rm -rf {} + || exit; done; }
