# Usage: settings.sh POSTGRES_BINARY CONFIG_FILE SETTING... <postgresql.auto.conf
#
# Prints the value with which a server would start, one line per setting, for configuration.ts. A temporary
# directory substitutes for the data directory, which may not exist yet. See option -C in
# https://www.postgresql.org/docs/17/app-postgres.html
postgres=$1 file=$2; shift 2
temp_dir=$(mktemp -d) || exit
trap 'rm -rf "$temp_dir"' EXIT
cat >"$temp_dir/postgresql.auto.conf"
for name; do
  # The override makes the server read the temporary postgresql.auto.conf. Omit it when querying
  # `data_directory` itself. `${data:+"$data"}` then expands to no argument.
  [ "$name" = data_directory ] && data='' || data=--data_directory=$temp_dir
  "$postgres" -C "$name" -D "${file%/*}" "--config_file=$file" ${data:+"$data"} || exit
done
