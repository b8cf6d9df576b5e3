# Prints `UNIT START_CONF` for each stopped Debian PostgreSQL cluster that would start automatically on the node's port.
# Arguments: the node's data directory and port, then `install` or `boot`. Called by restarts.ts.
# postgresql.service starts such clusters of every version, at boot and after the installation of a server package.
command -v pg_lsclusters >/dev/null && command -v systemctl >/dev/null || exit 0
systemctl is-enabled -q postgresql || { [ "$3" = install ] && systemctl is-active -q postgresql; } || exit 0
data_dir=$(readlink -m "$1") port=$2
pg_lsclusters -h | while read -r version name cluster_port status _ cluster_dir _; do
  unit=postgresql@$version-$name start_conf=/etc/postgresql/$version/$name/start.conf
  case $status,$(systemctl is-enabled "$unit" 2>/dev/null) in *binaries_missing* | *,masked) continue ;; esac
  if [ "$cluster_port" != "$port" ] || [ "$(readlink -m "$cluster_dir")" = "$data_dir" ] || systemctl is-active -q "$unit"; then continue; fi
  start_mode=$(sed -n 's/^[[:space:]]*\([a-z]\+\).*/\1/p' "$start_conf" 2>/dev/null | tail -n 1)
  if [ "${start_mode:-auto}" = auto ]; then echo "$unit $start_conf"; fi
done
