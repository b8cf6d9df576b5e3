# Defines `put FILE TEXT`, which overwrites a configuration file in place for redirect.sh. The file is first
# padded to its new size and is never emptied, so a full disk leaves the old content intact.
put() {
  size=$(wc -c <"$1") growth=$(($(printf '%s\n' "$2" | wc -c) - size))
  [ "$growth" -le 0 ] || printf "%${growth}s" '' >>"$1" || { truncate -s "$size" "$1"; return 1; }
  # `1<>` opens the file without truncating it. `truncate` removes the old remainder if the new text is
  # shorter.
  printf '%s\n' "$2" 1<>"$1" && truncate -s "$((size + growth))" "$1"
}
