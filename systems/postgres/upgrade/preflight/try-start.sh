# Tests whether a server could start with its current configuration. Run by starts.ts. The trial uses a
# temporary directory of symbolic links to the data, and exits before it binds a port or allocates shared
# memory.
#
# Arguments: $1 is the data directory, $2 the target version's directory (may be empty), and $3 the current
# binary, followed by its arguments.
# Exits with 125 if the setup fails, 126 if $2 is unreadable, and otherwise with the status of postgres.
# Errors go to stderr.
data=$1 binary=$2/bin/postgres
# Use the current binary if there is no target binary, but fail if a given target directory cannot be listed.
if [ ! -x "$binary" ]; then
  [ -z "$2" ] || ls "$2" >/dev/null || exit 126
  binary=$3
fi
shift 3
trial_dir=$(mktemp -d) || exit 125
trap 'rm -rf "$trial_dir"' EXIT
# Link every entry, including hidden ones, except postmaster.*, so that the trial does not see the running
# server's lock file.
for entry in "$data"/* "$data"/.[!.]*; do
  case ${entry##*/} in postmaster.*) ;; *) ln -s "$entry" "$trial_dir" ;; esac
done
# Use the library path that the service set for the running server.
pid=$(sed 1q "$data/postmaster.pid" 2>/dev/null)
libraries=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/environ" | sed -n 's/^LD_LIBRARY_PATH=//p')
[ -z "$libraries" ] || export LD_LIBRARY_PATH="$libraries"
# Since PostgreSQL 15, computing shared_memory_size loads the preloaded libraries, which tests them too.
# https://www.postgresql.org/docs/15/runtime-config-preset.html
[ "$(cat "$data/PG_VERSION")" -ge 15 ] && setting=shared_memory_size || setting=data_directory
# -C prints one setting and exits.
"$binary" "$@" -D "$trial_dir" -c "data_directory=$trial_dir" -C "$setting" >/dev/null
