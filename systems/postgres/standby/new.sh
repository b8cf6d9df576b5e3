# Defines the steps that convert a clone of a major upgrade's source (`$clone_dir`) into a cluster of the new
# version (`$upgraded_dir`). The uppercase variables come from `newClusterInput` in new-data.ts.
# https://www.postgresql.org/docs/18/pgupgrade.html
. ./server.sh

# `run_initdb SUPERUSER INITDB_OPTION...` replaces `$upgraded_dir` with an empty cluster.
run_initdb() {
  superuser=$1; shift
  # Remove what an earlier attempt or check left, including the new version's tablespace subdirectories.
  stop_server "$upgraded_dir" QUIT; rm -rf "$upgraded_dir" && clear_tablespaces "$new_bin" || exit
  "$new_bin/initdb" --pgdata "$upgraded_dir" --username "$superuser" --auth trust --no-sync "$@" >/dev/null || exit
  printf '%s\n' "$SETTINGS_DURING_UPGRADE" >"$upgraded_dir/postgresql.auto.conf"
}

# `run_pg_upgrade SUPERUSER OPTION...` exits on failure. `$socket` refers to `$work_dir` through descriptor 7,
# which keeps the socket path short. Descriptor 8 is the background job's lock, which servers must not
# inherit.
run_pg_upgrade() {
  superuser=$1; shift
  (cd "$work_dir" && "$new_bin/pg_upgrade" -b "$old_bin" -B "$new_bin" -d "$clone_dir" -D "$upgraded_dir" -U "$superuser" -s "$socket" -p 5432 -P 5433 --link "$@" >upgrade.log 2>&1 7<"$work_dir" 8>&-) && return
  # pg_upgrade writes the details of a failure to separate files, so include their first lines.
  { grep -v -e ' ok$' -e '^$' -e '^--' "$work_dir/upgrade.log" | tail -n 12; find "$upgraded_dir" -path '*/pg_upgrade_output.d/*' \( -name '*.txt' -exec head -n 10 {} + -o -name '*dump_*.log' -exec grep -h -m 1 ERROR: {} + \); } >&2
  fail "(see $work_dir/upgrade.log)"
}

# `comment_out PATTERN` disables the matching settings in all configuration files of the new cluster.
comment_out() { find "$upgraded_dir" -maxdepth 3 -type f -name '*.conf' ! -name 'pg_hba.conf' ! -name 'pg_ident.conf' -exec sed -i -E "s/^[[:space:]]*($1)[[:space:]=]/# &/I" {} +; }

# Installs the source's configuration in the new cluster. Disables and prints the settings that the new
# version does not recognize.
install_source_config() {
  cd "$upgraded_dir" && : >postgresql.auto.conf && cp -a --remove-destination "$source_config_dir/." . && chmod 700 . || exit
  # Restore the original file if the source's Patroni had renamed it.
  if [ "$CONFIG_LAYOUT" = patroni ] && [ -e postgresql.base.conf ]; then mv postgresql.base.conf postgresql.conf || exit; fi
  # If the node's configuration is outside its data directory, an empty file serves for the validation below.
  if [ "$CONFIG_LAYOUT" = external ]; then : >postgresql.conf; fi
  comment_out "$EXCLUDED_SETTINGS_PATTERN" && printf '%s' "$ADDED_SETTINGS" >>postgresql.auto.conf && printf '%s' "$PG_HBA_CONF" >pg_hba.conf || exit
  # `postgres -C` parses the configuration without starting a server. The second call fails on any remaining
  # error.
  "$new_bin/postgres" -C port -D "$upgraded_dir" --lc_messages=C 2>&1 | sed -n 's/.*unrecognized configuration parameter "\([A-Za-z0-9_]*\)".*/\1/p' | sort -u |
    while read -r name; do comment_out "$name" && echo "$name"; done
  "$new_bin/postgres" -C port -D "$upgraded_dir" >/dev/null || exit
  if [ "$CONFIG_LAYOUT" = external ]; then rm -f postgresql.conf pg_hba.conf pg_ident.conf; fi
}
