# Fails where logind would end with our login what is to outlast it, or does not say. That of root is left out by default.
lasts() {
  case $(cat /proc/self/cgroup) in
    */user-0.slice/*) return 0 ;;
    */session-*.scope*) ;;
    *) return 0 ;;
  esac
  set -- org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager KillUserProcesses
  [ "$(busctl get-property "$@" 2>/dev/null)" = 'b false' ]
}
