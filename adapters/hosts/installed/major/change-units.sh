# Runs shell-quoted root commands that change systemd units, and flushes the changed files. Called by units.ts.
# Writes may be paused, so it does not flush whole file systems.
. ../../../shell/flush.sh
for command; do eval "as_root $command" || exit 1; done
[ ! -d /etc/systemd/system ] || flush_listed find /etc/systemd/system ! -readable -prune -o ! -type l -cmin -5 -print
