# For each router that runs here: a line with its name and its files, then its configuration, as far as it is readable.
# `$1` a file, or a directory of HAProxy's `-f`; `$2` the depth of PgBouncer's `%include`.
show() (
  case $1 in /*) path=$1 ;; *) path=$at/cwd/$1 ;; esac
  if [ -d "$path" ]; then for each in "$path"/*.cfg; do show "$each" "$2"; done; exit; fi
  { cat "$path" 2>/dev/null || as_owner cat "$path" 2>/dev/null; } | while read -r first rest || [ -n "$first" ]; do
    if [ "$first" = %include ] && [ "$2" -lt 10 ]; then show "$rest" $(($2 + 1)); else printf '| %s %s\n' "$first" "$rest"; fi
  done
)
seen=
grep -lsxE 'pgbouncer|haproxy' /proc/[0-9]*/comm | while read -r comm; do
  at=${comm%/comm}
  name=$(cat "$at/comm" 2>/dev/null)
  case $name in
    pgbouncer) files=$(tr '\0' '\n' <"$at/cmdline" | tail -n 1) ;;
    haproxy) files=$(tr '\0' '\n' <"$at/cmdline" | sed -n '/^-f$/{n;p;}') ;;
    *) continue ;;
  esac
  # A router may have several processes.
  case "$seen" in *" $files "*) continue ;; esac
  seen="$seen $files "
  # shellcheck disable=SC2034 # `as_owner` reads it.
  owner=$(stat -c %U "$at")
  echo "router $name $(echo "$files" | tr '\n' ' ')"
  echo "$files" | while read -r file; do show "$file" 0; done
done
