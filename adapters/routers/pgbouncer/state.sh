# Tracks the state of all PgBouncer processes on this host. `refresh_state [PSQL_OPTION...]` sends optional
# admin commands to each process, and then updates the variables below. No other file assigns them.
. ./console.sh
. ./entries.sh

# The `entry`, `pool` and `process` rows that `query_process` prints, for all processes.
console_rows=''
# The [databases] entries to pause and redirect, and `NAME HOST:PORT PAUSED POOL_MODE` for each in each process.
managed_entries=$WRITE_ENTRIES entry_states=''
# The top-level configuration files, and the entries that they declare.
config_files='' declared_entries=''
# An unreachable process is skipped, so that the others can still resume their clients.
reachable_sockets=$SOCKET_DIRS exited_sockets='' unresponsive_sockets=''
expects_pause=no

# Makes later refreshes also find paused entries that PgBouncer hides because they are idle.
expect_paused_entries() { expects_pause=yes; }
expect_resumed_entries() { expects_pause=no; }
# Makes later refreshes track the given entries instead of the write entries.
manage_only() { WRITE_ENTRIES=$1 managed_entries=$1; }
mark_unresponsive() { unresponsive_sockets="$unresponsive_sockets $1"; }
paused_entries() { echo "$entry_states" | awk '$3 != 0 { print $1 }'; }
# This starts no process, because it is called while clients wait.
has_paused_entries() {
  # shellcheck disable=SC2086 # Each state has four words.
  set -- $entry_states
  while [ $# -ge 4 ]; do [ "$3" = 0 ] || return 0; shift 4; done
  return 1
}
is_declared() { list_contains "$declared_entries" "$1"; }
main_config_was_read() { is_declared /main-config; }

# The fallback entry `*` serves every database that has no entry of its own.
fallback_serves_writes() {
  is_declared '*' || return 1
  for write_entry in $WRITE_ENTRIES; do
    if [ "$write_entry" = '*' ] || ! is_declared "$write_entry"; then return 0; fi
  done
  return 1
}

# Queries the processes concurrently, and succeeds if all of them respond.
query_all_processes() {
  queried_entries=$1; shift
  console_rows=$(for socket in $reachable_sockets; do query_including_hidden "$socket" "$queried_entries" "$expects_pause" "$@" & done; wait)
  entry_states=$(echo "$console_rows" | awk -v names=" $queried_entries " '$1 == "entry" && index(names, " " $2 " ") { print $2, $3, $4, $5 }')
  [ "$(echo "$console_rows" | grep -c '^process ')" -eq "$(echo "$reachable_sockets" | wc -w)" ]
}

# Prints `named|process WORKING_DIRECTORY FILE`. An unknown working directory defaults to /, as for a service.
find_config_files() {
  for file in $EXTRA_CONFIG_FILES; do printf 'named\t/\t%s\n' "$file"; done
  echo "$console_rows" | while read -r kind _ _ pid_file file; do
    [ "$kind" = process ] || continue
    working_dir=$(readlink "/proc/$(cat "$pid_file" 2>/dev/null)/cwd" 2>/dev/null) || working_dir=/
    case $file in /*) ;; *) file=$working_dir/$file ;; esac
    if [ -r "$file" ]; then printf 'process\t%s\t%s\n' "$working_dir" "$file"; fi
  done
}

try_refresh_state() {
  query_all_processes "$managed_entries" "$@" || return 1
  if [ -z "$declared_entries" ]; then
    config_files=$(find_config_files); declared_entries=$(parse_config "$config_files" list-entries | join_lines)
  fi
  fallback_serves_writes || return 0
  # Editing `*` redirects every undeclared database, so all of them must be paused with the write entries.
  previous_entries=$managed_entries managed_entries=''
  if list_contains "$WRITE_ENTRIES" '*'; then managed_entries=$FALLBACK_PROBE; fi
  for entry in $WRITE_ENTRIES $(echo "$console_rows" | awk '$1 != "process" { print $2 }' | sort -u); do
    # A `?` stands for a character that is unsafe in an admin command.
    case $entry in '*' | *'?'* | "$FALLBACK_PROBE") continue ;; esac
    if list_contains "$managed_entries" "$entry"; then continue; fi
    if list_contains "$WRITE_ENTRIES" "$entry" || ! is_declared "$entry"; then managed_entries="$managed_entries $entry"; fi
  done
  if [ "$managed_entries" != "$previous_entries" ]; then query_all_processes "$managed_entries"; fi
}

refresh_state() {
  if try_refresh_state "$@"; then return 0; fi
  previous_sockets=$reachable_sockets reachable_sockets=''
  for socket in $previous_sockets; do
    if error=$(admin_console "$socket" -c 'SHOW VERSION' 2>&1 >/dev/null); then reachable_sockets="$reachable_sockets $socket"; continue; fi
    case $error in *'Connection refused'* | *'No such file'*) exited_sockets="$exited_sockets $socket" ;; *) mark_unresponsive "$socket" ;; esac
  done
  try_refresh_state "$@" || die "could not reach the admin console of every PgBouncer process: $reachable_sockets"
}

# Prints the state after a successful pause, as the five arguments of `adopt_state`. Each ends with a NUL.
print_paused_state() {
  paused_states=$(echo "$entry_states" | awk '{ $3 = 1; print }')
  printf '%s\0' "$console_rows" "$managed_entries" "$paused_states" "$config_files" "$declared_entries"
}
adopt_state() { console_rows=$1 managed_entries=$2 entry_states=$3 config_files=$4 declared_entries=$5; }

require_all_processes_reached() { [ -z "$exited_sockets$unresponsive_sockets" ] || die "could not reach the admin console at$exited_sockets$unresponsive_sockets"; }
