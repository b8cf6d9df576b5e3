# The new data. After the data directory: the first superuser of the source, then the options of initdb.
# https://www.postgresql.org/docs/18/pgupgrade.html
. ./server.sh
owner=$1; shift
# A tablespace has one directory for each major version.
places_of() { echo "PG_$("$1/postgres" --version | sed 's/[^0-9]*//; s/[^0-9].*//')_*"; }
# `$UPGRADING` are the settings of its server while it is ours.
initialise() {
  stop_server "$new" QUIT; rm -rf "$new" && clear_places "$(places_of "$later")" || exit
  "$later/initdb" --pgdata "$new" --username "$owner" --auth trust --no-sync "$@" >/dev/null || exit
  printf '%s\n' "$UPGRADING" >"$new/postgresql.auto.conf"
}
upgrade() {
  (cd "$work" && "$later/pg_upgrade" -b "$former" -B "$later" -d "$old" -D "$new" -U "$owner" -s "$socket" -p 5432 -P 5433 --link "$@" >upgrade.log 2>&1 7<"$work" 8>&-) && return
  # It names files with what it has found.
  { grep -v -e ' ok$' -e '^$' -e '^--' "$work/upgrade.log" | tail -n 12; find "$new" -path '*/pg_upgrade_output.d/*' \( -name '*.txt' -exec head -n 10 {} + -o -name '*dump_*.log' -exec grep -h -m 1 ERROR: {} + \); } >&2
  fail "(see $work/upgrade.log)"
}
# Comment the settings `$1` out in each file of the new data.
leave_out() { find "$new" -maxdepth 3 -type f -name '*.conf' ! -name 'pg_hba.conf' ! -name 'pg_ident.conf' -exec sed -i -E "s/^[[:space:]]*($1)[[:space:]=]/# &/I" {} +; }
# Give it the configuration of the source, without what is `$LEFT_OUT`, with `$ADDED` and the rules `$HOST_RULES`. `$FILES`: whether
# postgresql.conf is `carried`, becomes the `base` of Patroni's, or lies `elsewhere`. Prints the settings that the new version has not.
configure() {
  cd "$new" && : >postgresql.auto.conf && cp -a --remove-destination "$work/carried/." . && chmod 700 . || exit
  [ "$FILES" != base ] || [ ! -e postgresql.base.conf ] || mv postgresql.base.conf postgresql.conf || exit
  [ "$FILES" != elsewhere ] || : >postgresql.conf
  leave_out "$LEFT_OUT" && printf '%s' "$ADDED" >>postgresql.auto.conf && printf '%s' "$HOST_RULES" >pg_hba.conf || exit
  "$later/postgres" -C port -D "$new" --lc_messages=C 2>&1 | sed -n 's/.*unrecognized configuration parameter "\([A-Za-z0-9_]*\)".*/\1/p' | sort -u |
    while read -r name; do leave_out "$name" && echo "$name"; done
  "$later/postgres" -C port -D "$new" >/dev/null || exit
  [ "$FILES" != elsewhere ] || rm -f postgresql.conf pg_hba.conf pg_ident.conf
}
