# Lists the PgBouncer and HAProxy instances on this host for discover.ts. For each, prints `router NAME
# FILES` and then its readable configuration, with `| ` before every line.
#
# `print_config PATH DEPTH` prints a file, or the .cfg files of a directory, and follows PgBouncer's
# `%include`.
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
  # Processes with the same configuration files belong to one instance.
  case "$seen" in *" $files "*) continue ;; esac
  seen="$seen $files "
  # shellcheck disable=SC2034 # `as_owner` reads it.
  owner=$(stat -c %U "$at")
  echo "router $name $(echo "$files" | tr '\n' ' ')"
  echo "$files" | while read -r file; do show "$file" 0; done
done
