# Usage: trial.sh DATA_DIRECTORY OLD_BINDIR NEW_BINDIR DATABASE...
#
# Runs `pg_upgrade --check` against the running primary, and then upgrades a throwaway copy of its schema. Prints
# measurements as lines of the form `name value`. trial.ts passes the uppercase variables.
data_dir=$1 old_bin=$2 new_bin=$3; shift 3
. ../../scratch/instance.sh
create_work_dir "$data_dir.rollgate-throwaway"

# `timed NAME COMMAND...` prints the duration in milliseconds.
timed() {
  name=$1 started_at=$(date +%s%N); shift
  "$@" || exit
  echo "$name $((($(date +%s%N) - started_at) / 1000000))"
}

# Copying is the default, and has no option before version 16.
transfer=${MODE#copy}
run_pg_upgrade() {
  "$new_bin/pg_upgrade" -b "$old_bin" -B "$new_bin" -D "$work_dir/new" -U "$SUPERUSER" -s "$socket" ${transfer:+"--$transfer"} "$@" >upgrade.log 2>&1 7<"$work_dir" 6<&- 8>&- && return
  # pg_upgrade writes the details to separate files, which are removed with the working directory.
  # A check of a running server always logs that its lock file exists.
  grep -v -e ' ok$' -e '^$' -e '^--' -e '^Performing ' -e '^Failure, exiting' -e '\.txt$' upgrade.log | tail -n 8 | tr -s ' \n' ' ' >&2
  find . \( -name '*.txt' -exec head -n 10 {} + -o -name '*dump_*.log' -exec grep -h -m 2 -e 'from TOC entry' -e ERROR: {} + -o -name '*_server.log' -exec grep -h -m 2 FATAL: {} + \) | grep -v 'lock file "postmaster.pid"' >&2
  exit 1
}

# shellcheck disable=SC2086
create_instance "$new_bin" new $NEW_INITDB_OPTIONS
# pg_upgrade connects to a running server only through its socket, as the bootstrap superuser.
source_conninfo=$BOOTSTRAP_CONNINFO
if [ -n "$source_conninfo" ] && reaches_source "$old_bin" template1; then
  (PGPASSWORD=$source_password; export PGPASSWORD; timed check run_pg_upgrade -d "$data_dir" -p "$PORT" --check) || exit
fi

# Binary upgrade mode (-b) reproduces the installed version of each extension, and the large objects without their data.
connect_to_source "$old_bin"
# shellcheck disable=SC2086
create_instance "$old_bin" old $OLD_INITDB_OPTIONS
start_instance "$old_bin" old -b
# pg_dumpall omits CREATE ROLE for the current role, which must therefore be the one that initdb has created.
on_source "$SOURCE_DATABASE" "$old_bin/pg_dumpall" --role "$SUPERUSER" --database "$SOURCE_DATABASE" --roles-only --binary-upgrade --no-role-passwords --no-sync --file roles.sql || exit
on_instance "$SUPERUSER" postgres "$old_bin/psql" -Xq -v ON_ERROR_STOP=1 --file roles.sql >/dev/null || exit
for database; do
  dump_schema "$old_bin" "$database" --binary-upgrade --file schema.dump || exit
  # initdb has created two of the databases, and a session cannot drop its own database.
  case $database in template1) via=postgres clean=--clean ;; postgres) via=template1 clean=--clean ;; *) via=template1 clean='' ;; esac
  on_instance "$SUPERUSER" "$via" "$old_bin/pg_restore" --create ${clean:+"$clean"} --no-tablespaces --exit-on-error schema.dump || exit
done
stop_server "$work_dir/old"
timed upgrade run_pg_upgrade -d "$work_dir/old" --jobs "${JOBS:-$(nproc)}"
timed start start_instance "$new_bin" new
if [ "$MODE" = copy ]; then timed write dd if=/dev/zero of=sample bs="$SAMPLE_BYTES" count=1 conv=fsync status=none; fi
