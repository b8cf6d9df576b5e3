# Lists the PgBouncer and HAProxy instances on this host for discover.ts. For each, prints `router NAME
# FILES`, its user and then its readable configuration, with `| ` before every line.
#
# `print_config PATH DEPTH` prints a file, or the .cfg files of a directory, and follows PgBouncer's
# `%include`.
print_config() (
  case $1 in /*) path=$1 ;; *) path=$proc/cwd/$1 ;; esac
  if [ -d "$path" ]; then for part in "$path"/*.cfg; do print_config "$part" "$2"; done; exit; fi
  { cat "$path" 2>/dev/null || as_owner cat "$path" 2>/dev/null; } | while read -r first rest || [ -n "$first" ]; do
    if [ "$first" = %include ] && [ "$2" -lt 10 ]; then print_config "$rest" $(($2 + 1)); else printf '| %s %s\n' "$first" "$rest"; fi
  done
)
seen=
grep -lsxE 'pgbouncer|haproxy' /proc/[0-9]*/comm | while read -r comm; do
  proc=${comm%/comm}
  name=$(cat "$proc/comm" 2>/dev/null)
  # PgBouncer's configuration file is its last argument. HAProxy's files each follow a `-f`.
  case $name in
    pgbouncer) files=$(tr '\0' '\n' <"$proc/cmdline" | tail -n 1) ;;
    haproxy) files=$(tr '\0' '\n' <"$proc/cmdline" | sed -n '/^-f$/{n;p;}') ;;
    *) continue ;;
  esac
  # Processes with the same configuration files belong to one instance.
  case "$seen" in *" $files "*) continue ;; esac
  seen="$seen $files "
  owner=$(stat -c %U "$proc")
  echo "router $name $(echo "$files" | tr '\n' ' ')"
  echo "$owner"
  echo "$files" | while read -r file; do print_config "$file" 0; done
done
