# Usage: restore.sh BINDIR DATABASE...
#
# Restores the schema of each database into a throwaway instance. The first output line is a digest of the schemas.
# If it equals `$RESTORED_DIGEST`, nothing else is done. Otherwise, the errors of each database follow a line
# `rollgate-database`. A nonzero exit code means that the check could not be completed.
#
# Creating a table or an index can evaluate users' expressions, so a role without privileges restores all objects
# that can contain one.
bin=$1; shift
. ./instance.sh
create_work_dir "${TMPDIR:-/var/tmp}/rollgate-throwaway"
connect_to_source "$bin"
number=0 database='' encoding=''
for database; do
  number=$((number + 1))
  dump_schema "$bin" "$database" --no-publications --no-comments --no-security-labels --file "$number.dump" || exit
  "$bin/pg_restore" --file - "$number.dump" >>schemas.sql || exit
done
# The key of `\restrict` is random.
digest=$(grep -avE '^.(un)?restrict ' schemas.sql | sha256sum | cut -c 1-32)
echo "$digest"
[ "${digest:?}" != "$RESTORED_DIGEST" ] || exit 0

run_sql() { on_instance "$SUPERUSER" "$1" "$bin/psql" -Xq -v ON_ERROR_STOP=1 -v "name=$database" -v "source_encoding=$encoding"; }
# `restore ROLE TYPES [-v]` restores the entries of the given types, or with -v all others.
restore() {
  grep -aE ${3:+"$3"} "^[0-9]+; [0-9]+ [0-9]+ ($2) " entries >selected || return 0
  on_instance "$1" "$database" "$bin/pg_restore" --no-owner --no-tablespaces --verbose --use-list selected "$number.dump" 2>errors && return
  grep -aq 'errors ignored on restore' errors || fail "$(tail -n 3 errors)"
  grep -aE '^pg_restore: (from TOC entry|error)' errors | head -n 40
  return 1
}

create_instance "$bin" new --encoding=UTF8 --locale=C
start_instance "$bin" new
# Standard input has the statements that create the roles.
run_sql postgres || exit
privileged='SCHEMA|EXTENSION|SERVER' number=0
for database; do
  number=$((number + 1))
  echo rollgate-database
  encoding=$(on_source "$database" "$bin/psql" -XAt -c 'SHOW server_encoding') && "$bin/pg_restore" --list "$number.dump" >entries || exit
  printf '%s\n' "$CREATE_DATABASE_SQL" | run_sql postgres || exit
  restore "$SUPERUSER" "$privileged" || continue
  printf '%s\n' "$GRANT_SQL" | run_sql "$database" || exit
  restore "$RESTORE_ROLE" "$privileged|ACL|DEFAULT ACL|USER MAPPING|EVENT TRIGGER" -v || continue
  restore "$SUPERUSER" ACL || continue
done
