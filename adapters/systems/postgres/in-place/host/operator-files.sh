# `find_operator_files LOG_DIRECTORY EXPRESSION...` applies a `find` expression to the entries of the current data or
# configuration directory, except for PostgreSQL's own files and server logs.
find_operator_files() {
  logs=./$1; shift
  for entry in ./* ./.[!.]*; do
    case ${entry#./} in
      base | global | PG_VERSION | postmaster.* | backup_label* | backup_manifest | tablespace_map* | current_logfiles) continue ;;
      *.signal | start.conf | lost+found | .rollgate* | .s.PGSQL.*) continue ;;
      pg_commit_ts | pg_dynshmem | pg_logical | pg_multixact | pg_notify | pg_replslot | pg_serial | pg_snapshots) continue ;;
      pg_stat | pg_stat_tmp | pg_subtrans | pg_tblspc | pg_twophase | pg_upgrade_output.d | pg_wal | pg_xact) continue ;;
    esac
    [ ! -e "$entry" ] || find "$entry" \( -path "$logs/*" -o -name '*.log' -o -name 'PG_[0-9]*' \) -prune -o "$@" || return
  done
}
