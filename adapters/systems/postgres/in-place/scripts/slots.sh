# Defines the functions that move logical replication slots. consumers.ts supplies their variables, and the including
# script provides build.sh.
# shellcheck disable=SC2034,SC2154
known_slots='' slot_databases='' drained_lsn='' slot_statements='' spare_slot_statements='' advance_statements=''
eval "$(read_state "$work_dir/slot-variables")"

# Prints the reason if a consumer would miss a change in the stopped old data. `$1` is the shutdown checkpoint.
why_undrained() {
  for file in "$fenced_dir"/pg_replslot/*/state; do
    # The database OID follows a 16-byte header and the name. It is 0 in a physical slot.
    if [ ! -e "$file" ] || [ "$(od -An -tu4 -j80 -N4 "$file")" -eq 0 ]; then continue; fi
    slot=$(basename "${file%/state}")
    case " $known_slots " in *" $slot "*) ;; *) echo "logical replication slot $slot was not drained" ;; esac
  done
  if [ -z "$slot_databases" ] || [ "$drained_lsn" = "$1" ]; then return; fi
  timeline=$(control_value "$old_bin" "$fenced_dir" "Latest checkpoint's TimeLineID")
  # Without an end, pg_waldump always fails at the end of the WAL. The checkpoint record proves that it got there.
  "$old_bin/pg_waldump" -p "$fenced_dir/pg_wal" -t "$timeline" -s "$drained_lsn" 2>&1 | awk -v databases=" $slot_databases " '
    /^rmgr: / { complete = /desc: CHECKPOINT_SHUTDOWN/; xid = $0; sub(/^[^,]*, tx: */, "", xid); sub(/,.*/, "", xid) }
    /^rmgr: Heap.*desc: (INSERT|MULTI_INSERT|UPDATE|HOT_UPDATE|DELETE)/ && match($0, /rel [0-9\/]+/) {
      split(substr($0, RSTART + 4, RLENGTH - 4), relation, "/")
      if (index(databases, " " relation[2] " ") && relation[3] >= 16384) wrote[xid] = 1
    }
    /^rmgr: Heap .*desc: TRUNCATE/ || /^rmgr: LogicalMessage/ { wrote[xid] = 1 }
    /^rmgr: LogicalMessage.*desc: MESSAGE non-?transactional/ { has_message = 1 }
    /^rmgr: Transaction.*desc: COMMIT/ {
      if (match($0, /subxacts:[0-9 ]+/)) xid = xid substr($0, RSTART + 9, RLENGTH - 9)
      for (n = split(xid, xids, " "); n > 0; n--) if (xids[n] in wrote) missed = xids[1]
    }
    END {
      if (missed) print "transaction " missed " committed after the logical replication slots were drained"
      else if (has_message) print "a logical message was written after the logical replication slots were drained"
      else if (!complete) print "could not check the WAL for changes that consumers have not received: " $0
    }
  '
}

# `run_on_fenced_data DATABASE STATEMENT [SETTING]` uses single-user mode, and neither archives nor removes WAL.
run_on_fenced_data() {
  printf '%s\n' "$2" | "$old_bin/postgres" --single -j -D "$fenced_dir" -c config_file="$work_dir/old.conf" -c exit_on_error=on \
    -c search_path=pg_catalog -c archive_mode=off -c wal_keep_size=1TB ${3:+-c "$3"} -- "$1" >"$work_dir/log" 2>&1
}

# From version 17, pg_upgrade rejects a slot that precedes any commit, even one by autovacuum. `why_undrained` has
# verified that the remaining WAL contains nothing for consumers.
advance_slots() {
  eval "set -- $1"
  while [ $# -gt 0 ]; do
    run_on_fenced_data "$1" "$2" synchronized_standby_slots= || fail_with_log 1 'could not advance the logical replication slots'
    shift 2
  done
}

# Creates the slots in the new data, unless pg_upgrade has migrated them. `$1` has the server options. Like pg_upgrade,
# this uses binary upgrade mode, in which the server does not touch the files of user tables.
create_slots() {
  if [ -z "$slot_statements" ]; then return; fi
  if [ "$from" -lt 17 ]; then
    "$new_bin/pg_ctl" start -s -D "$build_dir" -l "$work_dir/log" -o "-b $1 -c fsync=off -c listen_addresses= -p 5432 -k $socket" 7<"$work_dir" 8>&- || fail_with_log 1 'could not create the logical replication slots'
    eval "set -- $slot_statements"
    while [ $# -gt 0 ]; do
      (export PGDATABASE="$1"; private_psql "$new_bin" '-c role=none -c statement_timeout=0' -U "$superuser" -c "$2" >/dev/null) || exit
      shift 2
    done
    stop_server "$build_dir"
  fi
  record first-lsn "$(control_value "$new_bin" "$build_dir" 'Latest checkpoint location')"
}

# Creates the slots in the spare's fenced data, so that they precede the first write after its promotion. A standby
# cannot create them, so the data runs in single-user mode and then becomes a standby again. A failure is only printed,
# because no node accepts writes.
create_slots_on_spare() {
  if [ -z "$spare_slot_statements" ]; then return; fi
  rm -f "$fenced_dir/standby.signal"; eval "set -- $spare_slot_statements"
  while [ $# -gt 0 ]; do
    run_on_fenced_data "$1" "$2" ||
      echo "could not create a logical replication slot in database $1, so its consumer must be resynchronized: $(grep FATAL "$work_dir/log")"
    shift 2
  done
  : >"$fenced_dir/standby.signal" && flush "$fenced_dir" || exit
}
