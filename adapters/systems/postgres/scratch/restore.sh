# Usage: restore.sh BINDIR DATABASE...
#
# Restores the schema of each database into a throwaway instance. The first output line is a digest of the schemas.
# If it equals `$RESTORED_DIGEST`, nothing else is done. Otherwise, the findings of each database follow a line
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

as_restore_role() { on_instance "$RESTORE_ROLE" "$database" "$bin/psql" -XAtq -v ON_ERROR_STOP=1 "$@"; }
query_source() { on_source "$database" "$bin/psql" -XAtq -v ON_ERROR_STOP=1 "$@"; }

# Prints the definitions that only one server has. See compare.ts.
compare_definitions() {
  printf '%s\n' "$OLD_DEFINITIONS_SQL" | query_source >old.json && printf '%s\n' "$NEW_DEFINITIONS_SQL" | as_restore_role >new.json || exit
  grep -avxFf new.json old.json | head -n 200 | sed 's/^/old /'; grep -avxFf old.json new.json | head -n 200 | sed 's/^/new /'
}

# See execute.ts. A query with LIMIT could evaluate users' index expressions on the source, as a superuser.
execute_code() {
  printf '%s\n' "$SAMPLES_SQL" | as_restore_role >samples || exit
  while read -r staging table; do
    query_source -c 'SET lock_timeout = 2000; SET DateStyle = ISO; SET IntervalStyle = postgres' -c "COPY $table TO STDOUT" 2>errors | head -n 100 | head -c 1000000 >rows
    if grep -qE 'ERROR|FATAL' errors; then printf 'untried could not read rows of %s\n' "${table%% (*}"; fi
    if [ -s rows ]; then head -n "$(wc -l <rows)" rows | as_restore_role -c "COPY $staging FROM STDIN" || exit; fi
  done <samples
  printf '%s\n' "$EXECUTE_SQL" | as_restore_role 2>errors || printf 'untried the test ended early: %s\n' "$(grep -aE -m 1 'ERROR:|FATAL:|closed the connection' errors)"
}

export PGCLIENTENCODING=UTF8
if [ -z "$isolated" ]; then echo not-isolated; fi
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
  if restore "$RESTORE_ROLE" "$privileged|ACL|DEFAULT ACL|USER MAPPING|EVENT TRIGGER" -v; then is_complete=yes; else is_complete=; fi
  if [ -n "$is_complete" ] && [ -n "${OLD_DEFINITIONS_SQL:-}" ]; then compare_definitions; fi
  if [ -n "$isolated" ]; then execute_code; fi
  # The privileges are last, because they can revoke those of the restore role.
  if [ -n "$is_complete" ]; then restore "$SUPERUSER" ACL || continue; fi
done
