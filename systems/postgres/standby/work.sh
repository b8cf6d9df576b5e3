# Included by the scripts that create a major upgrade's target from a physical standby. Shifts the first
# argument, the data directory, into `$data`. For /pg, the layout is:
#
#   /pg                          Empty until `$new`, or a replica's base backup, takes its place.
#   /pg.rollgate-major/old       `$old`: the clone of the source, and the input of pg_upgrade.
#   /pg.rollgate-major/new       `$new`: the output of pg_upgrade.
#   /pg.rollgate-major/places    The tablespace directories, one per line.
#   /pg.rollgate-major/identity  The target's system identifier. It is written before the upgrade puts anything
#                                into /pg, so data without it has another origin.
#
# `read_state NAME` prints the file `$work/NAME`, or nothing if it is missing.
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
