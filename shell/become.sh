# `$1`: the user to be.
case "$(id -un)" in
  "$1") exec /bin/sh ;;
  root) exec runuser -u "$1" -- /bin/sh ;;
  *) exec sudo -n -u "$1" -- /bin/sh ;;
esac
