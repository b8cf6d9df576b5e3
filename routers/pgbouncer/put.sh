# `put FILE TEXT`: the text takes the place of what the file has. Where there is no room for it nothing changes: the file is made
# long enough first, and never emptied.
put() {
  size=$(wc -c <"$1") more=$(($(printf '%s\n' "$2" | wc -c) - size))
  [ "$more" -le 0 ] || printf "%${more}s" '' >>"$1" || { truncate -s "$size" "$1"; return 1; }
  printf '%s\n' "$2" 1<>"$1" && truncate -s "$((size + more))" "$1"
}
