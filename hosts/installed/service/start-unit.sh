# A unit that restarts in a loop is `activating`, and may have used up its StartLimitBurst. reset-failed also clears that counter.
case $(systemctl show -p ActiveState --value "$1") in
  failed | activating) as_root systemctl reset-failed "$1" || exit ;;
esac
as_root systemctl start --no-block "$1"
