# Handles the cluster that Debian's server package creates at the paths that the new version needs.
# shellcheck disable=SC2034

# `find_default_cluster CONFIG_DIRECTORY MAJOR` sets `$default_data` if that cluster has no databases, relations or
# tablespaces of its own. Their OIDs, and therefore their file names, start at 16384.
find_default_cluster() {
  default_data='' config=$1/postgresql.conf
  [ -n "$1" ] && [ ! -e "$1/.rollgate-created" ] && [ ! -e "$1.rollgate-unused" ] || return
  data=$(cat "$config" "$config.rollgate-unused" 2>/dev/null | sed -n "s/^data_directory = '\([^']*\)'.*/\1/p")
  if [ ! -e "$config.rollgate-unused" ]; then
    [ "$(cat "$data/PG_VERSION" 2>/dev/null)" = "$2" ] && [ ! -e "$data/standby.signal" ] || return
    files=$(find "$data/base/" "$data/pg_tblspc/") && printf '%s\n' "$files" | awk -F / '$NF + 0 >= 16384 { exit 1 }' || return
  fi
  default_data=$data
}
