# Starts the systemd unit `$1` without waiting, for service.ts. A unit in a restart loop is `activating` and
# may have exhausted its StartLimitBurst. `reset-failed` also clears that counter.
case $(systemctl show -p ActiveState --value "$1") in
  failed | activating) as_root systemctl reset-failed "$1" || exit ;;
esac
as_root systemctl start --no-block "$1"
