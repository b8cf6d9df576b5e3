# Usage: upgrade.sh DATA_DIRECTORY HAS_REPLICAS [JOBS]
#
# Runs pg_upgrade on the fenced primary, packs the result for the replicas, and prints the new system identifier.
# An interrupted attempt is restarted from an empty cluster. https://www.postgresql.org/docs/18/pgupgrade.html
# shellcheck disable=SC2154
. ./build.sh
. ./pack.sh
. ./slots.sh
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
if [ "$mode" != copy ]; then set -- "$@" "--$mode"; fi
if [ "$to" -ge 15 ]; then set -- "$@" --no-sync; fi
if [ "$has_replicas" = true ]; then set -- "$@" --verbose; fi
: >upgrade.log
if ! "$new_bin/pg_upgrade" -b "$old_bin" -B "$new_bin" -d "$fenced_dir" -D "$build_dir" -U "$superuser" -s "$socket" \
  -o "$old_options" -O "$options -c config_file=new.conf" "$@" >>upgrade.log 2>&1 7<"$work_dir" 8>&-; then
  grep -v -e 'ok$' -e '^$' -e '^--' -e '^executing: ' -e '/pg_ctl" ' upgrade.log | tail -n 8 >&2
  find . "$build_dir" -name config -prune -o -name '*.txt' -exec head -n 10 {} + -o -name 'pg_upgrade_*.log' -exec grep -hE -m 1 'ERROR:|FATAL:' {} + >&2
  exit 1
fi
create_slots "$options -c config_file=new.conf"
rm -f "$build_dir/postgresql.conf" "$build_dir/pg_hba.conf" "$build_dir/pg_ident.conf" "$build_dir/postmaster.opts" || exit

sync_build & sync_pid=$!
if [ "$has_replicas" = true ]; then pack_for_replicas || exit; fi
wait "$sync_pid" && record converted "$(read_state "$state/initialized")" && read_state "$state/converted"
