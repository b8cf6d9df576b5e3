# Defines `survives_logout`, which succeeds if a background process would survive the end of this login session.
# Watchdogs and background jobs depend on that. The function fails if systemd-logind has KillUserProcesses
# enabled or cannot be queried. Root is exempt by default, as are processes outside a session.
survives_logout() {
  case $(cat /proc/self/cgroup) in
    */user-0.slice/*) return 0 ;;
    */session-*.scope*) ;;
    *) return 0 ;;
  esac
  set -- org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager KillUserProcesses
  [ "$(busctl get-property "$@" 2>/dev/null)" = 'b false' ]
}
