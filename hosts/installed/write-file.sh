# Atomically replaces a file, which is group-readable if the directory has mode 750. data-files.ts runs this
# after change.sh, which provides `$line`, `append_journal` and `flush`.
# Arguments: the directory, the relative path, and the content encoded for `printf %b`.
#
# `flush` calls fsync, and `append_journal "$line"` records the write in the node's journal of changes.
file=$1/$2; new=${file%/*}/.${file##*/}.rollgate-tmp; mode=600
[ "$(stat -c %a "$1")" != 750 ] || mode=640
# shellcheck disable=SC2154
rm -f "$new" && umask 077 && printf '%b' "$3" >"$new" && chmod "$mode" "$new" && flush "$new" &&
  mv -fT "$new" "$file" && flush "${file%/*}" && append_journal "$line"
