# Usage: settings.sh POSTGRES_BINARY CONFIG_FILE SETTING... <postgresql.auto.conf
#
# Prints the value with which a server would start, one line per setting, for configuration.ts. A temporary
# directory substitutes for the data directory, which may not exist yet. See option -C in
# https://www.postgresql.org/docs/17/app-postgres.html
# A name that ends in `?` is optional: its value is `?` if the server does not recognize it.
postgres=$1 config_file=$2; shift 2
temp_dir=$(mktemp -d) || exit
trap 'rm -rf "$temp_dir"' EXIT
cat >"$temp_dir/postgresql.auto.conf"
for name; do
  # The override makes the server read the temporary postgresql.auto.conf. Omit it when querying
  # `data_directory` itself. `${override:+"$override"}` then expands to no argument.
  if [ "$name" = data_directory ]; then override=''; else override=--data_directory=$temp_dir; fi
  "$postgres" -C "${name%\?}" -D "${config_file%/*}" "--config_file=$config_file" ${override:+"$override"} ||
    case $?:$name in 1:*\?) echo '?' ;; *) exit 1 ;; esac
done
