# `find_operator_files LOG_DIRECTORY EXPRESSION...` applies a `find` expression to the entries of the current data or
# configuration directory, except for PostgreSQL's own files and server logs.
find_operator_files() {
  logs=./$1; shift
  for entry in ./* ./.[!.]*; do
    case ${entry#./} in
      base | global | PG_VERSION | postmaster.* | backup_label* | backup_manifest | tablespace_map* | current_logfiles) continue ;;
      *.signal | start.conf | lost+found | .rollgate* | .s.PGSQL.*) continue ;;
      pg_*) if [ -d "$entry" ] && [ -e PG_VERSION ] && [ "${entry#./pg_hba}" = "$entry" ] && [ "${entry#./pg_ident}" = "$entry" ] && [ "$entry" != "$logs" ]; then continue; fi ;;
    esac
    [ ! -e "$entry" ] || find "$entry" \( -path "$logs/*" -o -name '*.log' -o -name 'PG_[0-9]*' \) -prune -o "$@" || return
  done
}
