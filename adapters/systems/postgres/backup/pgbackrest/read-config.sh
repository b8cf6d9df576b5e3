# Prints the configuration files that pgBackRest would load. Each has three fields that end with a null byte: the path,
# `writable` or nothing, and the text in Base64. https://pgbackrest.org/command.html#command-backup/category-general
base=${PGBACKREST_CONFIG_PATH:-/etc/pgbackrest}
main=${PGBACKREST_CONFIG:-$base/pgbackrest.conf}
if [ "$main" = /etc/pgbackrest/pgbackrest.conf ] && [ ! -e "$main" ]; then main=/etc/pgbackrest.conf; fi
set -- "$main" "${PGBACKREST_CONFIG_INCLUDE_PATH:-$base/conf.d}"/*.conf
# By itself, --config disables the include directory.
if [ -n "${PGBACKREST_CONFIG-}" ] && [ -z "${PGBACKREST_CONFIG_PATH-}${PGBACKREST_CONFIG_INCLUDE_PATH-}" ]; then set -- "$main"; fi
for file; do
  [ -e "$file" ] || continue
  printf '%s\0%s\0' "$file" "$([ ! -w "$file" ] || echo writable)"; base64 "$file" || exit; printf '\0'
done
