# Prints the scheduled jobs, scripts and links that mention both PostgreSQL and major version `$1`. Scripts often build their
# paths from variables, so a search for the old paths would miss them. The other arguments are the places to search.
major=$1; shift
mentions_version() {
  text=$(echo "${1##*/}"; grep -Iv '^[[:space:]]*#' "$2" 2>/dev/null)
  if printf '%s\n' "$text" | grep -qiE 'postgres|pg_|pgsql|psql' && printf '%s\n' "$text" | grep -qE "[-/=@\"']$major([^0-9]|\$)"; then echo "$1"; fi
}
# The upgrade itself switches the units of the server.
find "$@" -maxdepth 2 -type f -size -128k ! -path '*/systemd/system/postgresql[-@.]*' ! -path '*/systemd/system/patroni[-@.]*' 2>/dev/null |
  sort | while read -r file; do mentions_version "$file" "$file"; done
find "$@" -maxdepth 2 -type l ! -path '*/systemd/system/*' ! -path "*/postgresql/$major/*" 2>/dev/null |
  sort | while read -r link; do readlink "$link" | mentions_version "$link" -; done
crontab -l 2>/dev/null | mentions_version "the crontab of $(id -un)" -
