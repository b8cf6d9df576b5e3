# Exits with 44 if the executable `$1` is missing. A directory that this user cannot search proves nothing.
cd / || exit
case $1 in
  */*) parent=$(dirname "$1"); until [ -e "$parent" ]; do parent=$(dirname "$parent"); done
    [ ! -x "$parent" ] || [ -n "$(find -L "$1" -prune -type f -perm -100 2>/dev/null)" ] || exit 44 ;;
  *) command -v "$1" >/dev/null || exit 44 ;;
esac
