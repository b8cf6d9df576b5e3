# Defines the functions that delete the files of a stopped cluster by the names that PostgreSQL gives them.
. ../../clone/data-files.sh
remove_matching() { [ ! -d "$1" ] || find "$1/" -mindepth 1 -maxdepth 1 -regextype posix-extended -regex ".*/($2)" -exec rm -rf {} + || exit; }

remove_wal_files() { remove_matching "$1" "$wal_entries"; }

# `remove_tablespace_files DIRECTORY MAJOR`
remove_tablespace_files() { remove_matching "$1" "PG_$2_[0-9]+"; }

# Also removes the WAL and tablespace links. The control file goes first, or a standby would appear to be promoted.
remove_data_files() (
  cd "$1" || exit
  if [ -d global ]; then rm -f global/pg_control global/pg_control.old && flush global || exit; fi
  for directory in global base/[0-9]*; do
    # A name such as `5.bak` is not a database, and the target of a link may be shared.
    case $directory in base/*[!0-9]*) continue ;; esac
    if [ -L "$directory" ]; then continue; fi
    remove_matching "$directory" "$database_entries"
  done
  for link in pg_wal pg_tblspc/* base/pgsql_tmp; do
    if [ -L "$link" ]; then rm "$link" && flush "$(dirname "$link")" || exit; fi
  done
  remove_matching base/pgsql_tmp 'pgsql_tmp[^/]*'
  remove_matching . "$top_entries|postgresql\.auto\.conf"
  for directory in global base; do [ ! -d "$directory" ] || find "$directory" -type d -empty -delete || exit; done
)
