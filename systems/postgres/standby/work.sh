# `$1` the data directory, which may be a link. Beside it, in `$work`, lie the `old` copy of the source, the `new` data that is made
# of it, and a note for each thing that is known or done.
# shellcheck disable=SC2034
. ../clone/state.sh
. ../clone/data-directory.sh
data=$(readlink -m "$1") && shift && cd / || exit
work=$data.rollgate-major; old=$work/old new=$work/new
export LC_ALL=C
# The directories of the programs of both versions.
former=$(read_state former) later=$(read_state later)
is_empty() { [ -z "$(ls -A "$1" 2>/dev/null)" ]; }
# Ours has the identifier that our initdb has given it. A backup gets its control file last.
whose_data() {
  if is_empty "$data"; then echo none
  elif [ -z "$(read_state identity)" ]; then echo others
  elif [ ! -e "$data/global/pg_control" ] || [ "$(control_value "$later" "$data" 'Database system identifier')" = "$(read_state identity)" ]; then echo ours
  else echo others; fi
}
# Remove what the pattern `$1` matches in each tablespace.
clear_places() { read_state places | while read -r place; do [ ! -d "$place" ] || find "$place/" -mindepth 1 -maxdepth 1 -name "$1" -exec rm -rf {} + || exit; done; }
