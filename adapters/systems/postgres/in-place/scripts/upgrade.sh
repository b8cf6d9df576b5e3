# Usage: upgrade.sh DATA_DIRECTORY HAS_REPLICAS [JOBS]
#
# Runs pg_upgrade on the fenced primary, packs the result for the replicas, and prints the new system identifier.
# An interrupted attempt is restarted from an empty cluster. https://www.postgresql.org/docs/18/pgupgrade.html
# shellcheck disable=SC2154
. ./build.sh
. ./pack.sh
. ./slots.sh
. ../../clone/pg-upgrade.sh
has_replicas=$1 jobs=${2:-$(nproc)}
require_decision none
if has converted; then read_state "$state/converted"; exit; fi
stop_private_servers; cd "$work_dir" || exit

# These options override postgresql.auto.conf. The servers must not archive or remove WAL, which a rollback needs,
# and extensions must not change files that the replicas already have.
options='-c hba_file=hba.conf -c ident_file=/dev/null -c ssl=off -c logging_collector=off -c archive_mode=off -c synchronous_standby_names= -c max_worker_processes=0'
old_options="$options -c config_file=old.conf -c wal_keep_size=1TB"
if has attempted; then
  enable_old_data; run_initdb
  # pg_upgrade requires a clean shutdown, and a power loss may have interrupted its server.
  # shellcheck disable=SC2086
  "$old_bin/postgres" --single -D "$fenced_dir" $old_options template1 </dev/null >/dev/null || exit
fi
record attempted
advance_slots "$advance_statements"

set -- --jobs "$jobs"
if [ "$to" -ge 15 ]; then set -- "$@" --no-sync; fi
if [ "$has_replicas" = true ]; then set -- "$@" --verbose; fi
run_pg_upgrade "$fenced_dir" "$build_dir" "$superuser" "$mode" -o "$old_options" -O "$options -c config_file=new.conf" "$@"
# See indexes.ts. This changes only the catalogs, so linked files remain usable by the old version.
eval "set -- ${stale_databases:-}"
for database; do
  printf '%s\n' "$invalidate_indexes" | "$new_bin/postgres" --single -b -j -D "$build_dir" -c config_file=new.conf -c max_worker_processes=0 -c fsync=off \
    -c exit_on_error=on -c search_path=pg_catalog -- "$database" >log 2>&1 || fail_with_log 1 'could not invalidate the stale indexes'
done
create_slots "$options -c config_file=new.conf"
rm -f "$build_dir/postgresql.conf" "$build_dir/pg_hba.conf" "$build_dir/pg_ident.conf" "$build_dir/postmaster.opts" || exit

sync_build & sync_pid=$!
if [ "$has_replicas" = true ]; then pack_for_replicas || exit; fi
wait "$sync_pid" && record converted "$(read_state "$state/initialized")" && read_state "$state/converted"
