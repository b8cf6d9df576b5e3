# `$1` the data directory, which may be a link. Beside it, in `$work`, lie the `old` copy of the source, the `new` data that is made
# of it, and a note for each thing that is known or done.
# shellcheck disable=SC2034
. ../../../shell/flush.sh
data=$(readlink -m "$1") && shift && cd / || exit
work=$data.rollgate-major; old=$work/old new=$work/new
export LC_ALL=C
fail() { echo "$*" >&2; exit 1; }
noted() { [ ! -e "$work/$1" ] || cat "$work/$1"; }
note() { printf '%s\n' "$2" >"$work/$1.new" && flush "$work/$1.new" && mv "$work/$1.new" "$work/$1" && flush "$work" || exit; }
# The directories of the programs of both versions.
former=$(noted former) later=$(noted later)
control() { "$1/pg_controldata" "$2" 2>/dev/null | sed -n "s/^$3: *//p"; }
is_empty() { [ -z "$(ls -A "$1" 2>/dev/null)" ]; }
# Ours has the identifier that our initdb has given it. A backup gets its control file last.
whose_data() {
  if is_empty "$data"; then echo none
  elif [ -z "$(noted identity)" ]; then echo others
  elif [ ! -e "$data/global/pg_control" ] || [ "$(control "$later" "$data" 'Database system identifier')" = "$(noted identity)" ]; then echo ours
  else echo others; fi
}
# Prints the process of the server that works in a directory. Its number may be another one's by now.
server_in() { set -- "$1" "$(sed 1q "$1/postmaster.pid" 2>/dev/null)"; [ -n "$2" ] && works_in "$@" && echo "$2"; }
works_in() { [ "$(readlink "/proc/$2/cwd")" = "$1" ]; }
halt() {
  pid=$(server_in "$1") || return 0
  kill -s "${2:-INT}" "$pid"
  while works_in "$1" "$pid"; do sleep 0.05; done
}
# Remove what the pattern `$1` matches in each tablespace.
clear_places() { noted places | while read -r place; do [ ! -d "$place" ] || find "$place/" -mindepth 1 -maxdepth 1 -name "$1" -exec rm -rf {} + || exit; done; }
