# Prints the local Patroni configuration files that enable `use_pg_rewind`, one per line, for storage.ts. The
# `bootstrap` section is ignored because it applies only when a cluster is created.
#
# $1 is the data directory, and the included file provides `$config`. The exit code is nonzero if the
# configuration cannot be found or read.
. ./patronictl.sh
find -L "$config" -maxdepth 1 -type f \( -path "$config" -o -name '*.yml' -o -name '*.yaml' \) -exec awk '
  /^[a-z]/ { section = $1 }
  section != "bootstrap:" && tolower($0) ~ /^[^#]*use_pg_rewind.?: *(true|on|yes|1|"|\047)/ { print FILENAME }
' {} +
