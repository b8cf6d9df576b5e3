# `$1` the unit or nothing, `$2` the package or nothing, `$3` the data directory, then what may manage the machine. A package of Debian's
# restarts all clusters of its version, which are instances of one unit, and starts those that are to run, also one with the data of a
# node that another unit runs.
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
for lock in $(stat -c %i /var/lib/dpkg/lock-frontend /var/lib/rpm/.rpm.lock 2>/dev/null); do
  pid=$(sed -n "s/.* WRITE \([0-9]*\) [^ ]*:$lock 0 EOF\$/\1/p" /proc/locks | head -n 1)
  [ -z "$pid" ] || echo "upgrade process $pid ($(cat "/proc/$pid/comm"))"
done
case $unit in
  *@*-*) systemctl list-units --plain --no-legend --state=active "${unit%-*}-*" | sed 's/ .*//; s/\.service$//' |
    grep -vxF "$unit" | sed 's/^/other /' ;;
esac
[ -n "$package" ] || exit 0
# One of Red Hat's starts nothing, and restarts its own service if that runs.
for own in $(rpm -ql "$package" 2>/dev/null | sed -n 's|.*/systemd/system/\([^/]*[^@/]\)\.service$|\1|p'); do
  [ "$own" = "$unit" ] || ! systemctl is-active -q "$own" || echo "other $own"
done
for own in $(dpkg-query -L "$package" 2>/dev/null | sed -n 's|.*/systemd/system/\([^/]*[^@/]\)\.service$|\1|p'); do
  [ "$own" = "$unit" ] || ! systemctl is-enabled -q "$own" || systemctl is-active -q "$own" || echo "starts $own"
done
command -v pg_lsclusters >/dev/null || exit 0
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
