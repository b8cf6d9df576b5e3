# Defines `as_root COMMAND...` and `as_owner COMMAND...`, which run a command as root or as the user `$owner`
# without a password prompt. scripts.ts prepends this file to every script that runs as the SSH user.
. ./environment.sh
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n "$@"; fi; }
# shellcheck disable=SC2154 # scripts.ts sets `$owner`.
as_owner() {
  case "$(id -un)" in
    "$owner") "$@" ;;
    root) runuser -u "$owner" -- "$@" ;;
    *) sudo -n -u "$owner" -- "$@" ;;
  esac
}
