# Prints how the server of a data directory was last started, as `KEY VALUE` lines for locate.ts. Read-only.
cd "$1" && version=$(cat PG_VERSION) && options=$(cat postmaster.opts) || exit
echo "version $version"
echo "data $(pwd -P)"
# postmaster.opts contains the path of the binary, followed by each argument in double quotes.
binary=${options%% \"*}
echo "bin ${binary%/*}"
config=$(printf '%s\n' "$options" | sed -nE 's/.*"(--|-c)?config[-_]file=([^"]*)".*/\2/p')
# Without that option, the file is in the directory of -D or PGDATA, which need not be the data directory.
directory=$(printf '%s\n' "$options" | sed -nE 's/.*"-D(" ")?(\/[^"]*)".*/\2/p')
[ -n "$directory" ] || directory=$(tr '\0' '\n' 2>/dev/null <"/proc/$(sed 1q postmaster.pid)/environ" | sed -n 's,^PGDATA=/,/,p')
config=${config:-${directory:-.}/postgresql.conf}
[ -r "$config" ] || { echo "could not read the configuration file $config" >&2; exit 1; }
echo "config $(cd "$(dirname "$config")" && pwd -P)/${config##*/}"
echo "start $(sed -n 's/^[[:space:]]*\([a-z][a-z]*\).*/\1/p' "${config%/*}/start.conf" 2>/dev/null)"
