# Replaces this process with a shell of the user `$1`. scripts.ts uses it to open a persistent shell.
case "$(id -un)" in
  "$1") exec /bin/sh ;;
  root) exec runuser -u "$1" -- /bin/sh ;;
  *) exec sudo -n -u "$1" -- /bin/sh ;;
esac
