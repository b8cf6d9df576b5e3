# Finds software that could restart servers during a run. Called by restarts.ts.
# Arguments: the node's unit and package (both can be empty), its data directory, then the units of known
# configuration and failover managers. Output lines:
# - `manager NAME`: an active manager, or a cron file that runs one or upgrades packages.
# - `upgrade NAME`: a package installation in progress.
# - `other UNIT`: another server that installing the package would restart.
# - `starts UNIT [START_CONF]`: a unit that installing the package would start.
# A Debian package restarts every cluster of its version and starts the enabled ones, even if another unit
# already runs a server on the same data.
command -v systemctl >/dev/null || exit 0
unit=${1%.service} package=$2 data=$(readlink -m "$3"); shift 3
for manager; do ! systemctl is-active -q "$manager" || echo "manager $manager"; done
grep -lsE '^[^#]*(puppet agent|chef-client|cf-agent|ansible-pull|apt(-get)? .*upgrade|(dnf|yum) .*up(grade|date)|unattended-upgrade)' /etc/crontab /etc/cron.d/* |
  sed 's/^/manager /'
for service in apt-daily-upgrade dnf-automatic dnf-automatic-install; do
  case $(systemctl show -p ActiveState --value "$service.service") in
    active|activating) echo "upgrade $service.service" ;;
  esac
done
# /proc/locks identifies files by inode, as in `1: POSIX ADVISORY WRITE 812 08:01:1234 0 EOF` for process 812.
for lock in $(stat -c %i /var/lib/dpkg/lock-frontend /var/lib/rpm/.rpm.lock 2>/dev/null); do
  pid=$(sed -n "s/.* WRITE \([0-9]*\) [^ ]*:$lock 0 EOF\$/\1/p" /proc/locks | head -n 1)
  [ -z "$pid" ] || echo "upgrade process $pid ($(cat "/proc/$pid/comm"))"
done
# For a unit such as postgresql@17-main, list the other active units that match postgresql@17-*.
case $unit in
  *@*-*) systemctl list-units --plain --no-legend --state=active "${unit%-*}-*" | sed 's/ .*//; s/\.service$//' |
    grep -vxF "$unit" | sed 's/^/other /' ;;
esac
[ -n "$package" ] || exit 0
# An RPM package starts nothing, but restarts its own service if that is running.
for packaged_unit in $(rpm -ql "$package" 2>/dev/null | sed -n 's|.*/systemd/system/\([^/]*[^@/]\)\.service$|\1|p'); do
  [ "$packaged_unit" = "$unit" ] || ! systemctl is-active -q "$packaged_unit" || echo "other $packaged_unit"
done
# Report the Debian package's other units that are enabled but not running. Templates (`name@`) are skipped.
for packaged_unit in $(dpkg-query -L "$package" 2>/dev/null | sed -n 's|.*/systemd/system/\([^/]*[^@/]\)\.service$|\1|p'); do
  [ "$packaged_unit" = "$unit" ] || ! systemctl is-enabled -q "$packaged_unit" || systemctl is-active -q "$packaged_unit" || echo "starts $packaged_unit"
done
command -v pg_lsclusters >/dev/null || exit 0
# Check the Debian clusters that have a unit other than the node's. With other data, an active cluster of this
# version would be restarted. With the node's data, as under Patroni, `auto` in start.conf would start it.
pg_lsclusters -h | while read -r version name _ _ _ directory _; do
  [ "$unit" != "postgresql@$version-$name" ] || continue
  if [ "$(readlink -m "$directory")" != "$data" ]; then
    [ "$package" != "postgresql-$version" ] || ! systemctl is-active -q "postgresql@$version-$name" || echo "other postgresql@$version-$name"
    continue
  fi
  settings=/etc/postgresql/$version/$name/start.conf
  start=$(sed -n 's/^[[:space:]]*\([a-z]\+\).*/\1/p' "$settings" 2>/dev/null | tail -n 1)
  [ "${start:-auto}" != auto ] || echo "starts postgresql@$version-$name $settings"
done
