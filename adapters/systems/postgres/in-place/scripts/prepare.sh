# Usage: prepare.sh DATA_DIRECTORY [SETTINGS]
#
# Saves the new version's configuration with the additional SETTINGS. On the primary, it also creates the empty
# cluster that pg_upgrade fills.
# shellcheck disable=SC2154
. ./build.sh
require_decision none
if has fenced; then exit 0; fi
rm -rf "$work_dir/config" && cp -a "$staged_data" "$work_dir/config" && printf '\n%s' "${1:-}" >>"$work_dir/config/postgresql.auto.conf" || exit
flush_listed find "$work_dir/config" ! -type l && flush "$work_dir" || exit
if [ "$role" = primary ] && ! has initialized; then run_initdb; fi
