# Whether a server could start on this data with the settings as they are now. It gets a directory of its own in which all is a link to
# the data, and ends before it would take a port or memory. `$1` the data directory, `$2` where the version that is to come may
# lie, `$3` the program of the present one, then its arguments.
data=$1 program=$2/bin/postgres
if [ ! -x "$program" ]; then
  [ -z "$2" ] || ls "$2" >/dev/null || exit 126
  program=$3
fi
shift 3
place=$(mktemp -d) || exit 125
trap 'rm -rf "$place"' EXIT
for entry in "$data"/* "$data"/.[!.]*; do
  case ${entry##*/} in postmaster.*) ;; *) ln -s "$entry" "$place" ;; esac
done
# What its service has set for it.
pid=$(sed 1q "$data/postmaster.pid" 2>/dev/null)
libraries=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/environ" | sed -n 's/^LD_LIBRARY_PATH=//p')
[ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
# From 15 on this is known only once the libraries are loaded: https://www.postgresql.org/docs/15/runtime-config-preset.html
[ "$(cat "$data/PG_VERSION")" -ge 15 ] && wanted=shared_memory_size || wanted=data_directory
"$program" "$@" -D "$place" -c "data_directory=$place" -C "$wanted" >/dev/null
