# One command with the rights of root, and of `$owner`.
. ./environment.sh
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n "$@"; fi; }
# shellcheck disable=SC2154 # It stands before.
as_owner() {
  case "$(id -un)" in
    "$owner") "$@" ;;
    root) runuser -u "$owner" -- "$@" ;;
    *) sudo -n -u "$owner" -- "$@" ;;
  esac
}
