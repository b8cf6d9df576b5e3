# Follows `change.sh`, which sets `$line`. `$1` the data directory, `$2` a file there, `$3` its content for `printf %b`.
file=$1/$2; new=${file%/*}/.${file##*/}.rollgate-tmp; mode=600
[ "$(stat -c %a "$1")" != 750 ] || mode=640
# shellcheck disable=SC2154
rm -f "$new" && umask 077 && printf '%b' "$3" >"$new" && chmod "$mode" "$new" && flush "$new" &&
  mv -fT "$new" "$file" && flush "${file%/*}" && note "$line"
