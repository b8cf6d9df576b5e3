# Lets the new binary `$1` parse the settings on standard input, without starting a server. Called by configuration.ts.
# Prints the binary's complaints, and exits with 44 if it rejects the settings.
directory=$(mktemp -d) || exit
trap 'rm -rf "$directory"' EXIT
cat >"$directory/postgresql.conf" || exit
LC_ALL=C "$1" -C port -D "$directory" -c "data_directory=$directory" -c lc_messages=C -c log_line_prefix= -c log_destination=stderr -c log_min_messages=warning 2>&1 || exit 44
