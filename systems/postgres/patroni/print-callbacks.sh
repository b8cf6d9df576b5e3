# Follows `own-tool.sh`, which sets `$config`.
# shellcheck disable=SC2154
grep -rhsE '^[^#]*on_(stop|start|restart).*:' "$config" || true
