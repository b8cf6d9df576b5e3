# Included by check.sh and upgrade.sh to create the cluster of the new version (`$new`) from the clone
# (`$old`). Consumes the arguments DATA_DIRECTORY and SUPERUSER. new-data.ts provides the environment:
#
# - UPGRADING: The server's settings during the upgrade.
# - LEFT_OUT: A pattern for the source's settings to comment out.
# - ADDED: The settings to append to postgresql.auto.conf.
# - HOST_RULES: The text of pg_hba.conf.
# - FILES: Whether postgresql.conf is copied (`carried`), becomes Patroni's `base` file, or is located
#   `elsewhere`.
#
# https://www.postgresql.org/docs/18/pgupgrade.html
#
# The clone is a base backup of a major upgrade's source primary. `$work` is the working directory, and
# `$work/carried` has the source's configuration files. `$old_bin` and `$new_bin` are the binary directories.
. ./server.sh
owner=$1; shift
# `tablespace_pattern BINDIR` prints a pattern for that major version's subdirectory of a tablespace.
tablespace_pattern() { echo "PG_$("$1/postgres" --version | sed 's/[^0-9]*//; s/[^0-9].*//')_*"; }
# `init_cluster INITDB_OPTION...` replaces `$new` with an empty cluster.
init_cluster() {
  # Remove what an earlier attempt or check left, including the new version's tablespace subdirectories.
  stop_server "$new" QUIT; rm -rf "$new" && clear_tablespaces "$(tablespace_pattern "$new_bin")" || exit
  "$new_bin/initdb" --pgdata "$new" --username "$owner" --auth trust --no-sync "$@" >/dev/null || exit
  printf '%s\n' "$UPGRADING" >"$new/postgresql.auto.conf"
}
# `upgrade OPTION...` runs pg_upgrade, and exits on failure. `$socket` refers to `$work` through descriptor 7,
# which keeps the socket path short. Descriptor 8 is the background job's lock, which servers must not
# inherit.
upgrade() {
  (cd "$work" && "$new_bin/pg_upgrade" -b "$old_bin" -B "$new_bin" -d "$old" -D "$new" -U "$owner" -s "$socket" -p 5432 -P 5433 --link "$@" >upgrade.log 2>&1 7<"$work" 8>&-) && return
  # pg_upgrade writes the details of a failure to separate files, so include their first lines.
  { grep -v -e ' ok$' -e '^$' -e '^--' "$work/upgrade.log" | tail -n 12; find "$new" -path '*/pg_upgrade_output.d/*' \( -name '*.txt' -exec head -n 10 {} + -o -name '*dump_*.log' -exec grep -h -m 1 ERROR: {} + \); } >&2
  fail "(see $work/upgrade.log)"
}
# `comment_out PATTERN` disables the matching settings in all configuration files of the new cluster.
comment_out() { find "$new" -maxdepth 3 -type f -name '*.conf' ! -name 'pg_hba.conf' ! -name 'pg_ident.conf' -exec sed -i -E "s/^[[:space:]]*($1)[[:space:]=]/# &/I" {} +; }
# Installs the source's configuration in the new cluster. Disables and prints the settings that the new
# version does not recognize.
configure() {
  cd "$new" && : >postgresql.auto.conf && cp -a --remove-destination "$work/carried/." . && chmod 700 . || exit
  # With `base`, restore the original file if the source's Patroni had renamed it to postgresql.base.conf.
  [ "$FILES" != base ] || [ ! -e postgresql.base.conf ] || mv postgresql.base.conf postgresql.conf || exit
  # With `elsewhere`, an empty file serves for the validation below, and is removed afterward.
  [ "$FILES" != elsewhere ] || : >postgresql.conf
  comment_out "$LEFT_OUT" && printf '%s' "$ADDED" >>postgresql.auto.conf && printf '%s' "$HOST_RULES" >pg_hba.conf || exit
  # `postgres -C` parses the configuration without starting a server. The second call fails on any remaining
  # error.
  "$new_bin/postgres" -C port -D "$new" --lc_messages=C 2>&1 | sed -n 's/.*unrecognized configuration parameter "\([A-Za-z0-9_]*\)".*/\1/p' | sort -u |
    while read -r name; do comment_out "$name" && echo "$name"; done
  "$new_bin/postgres" -C port -D "$new" >/dev/null || exit
  [ "$FILES" != elsewhere ] || rm -f postgresql.conf pg_hba.conf pg_ident.conf
}
