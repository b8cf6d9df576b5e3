# Prints the configuration lines that define Patroni's on_stop, on_start and on_restart callbacks, which
# stop-callback.ts parses. It requires `$config` from `patronictl.sh`, takes no arguments, and always succeeds.
# shellcheck disable=SC2154
grep -rhsE '^[^#]*on_(stop|start|restart).*:' "$config" || true
