# Prints the local Patroni configuration files that enable `use_pg_rewind`, one per line, for storage.ts. The
# `bootstrap` section is ignored because it applies only when a cluster is created.
#
# The exit code is nonzero if the configuration cannot be found or read.
#
# While a storage change is in progress, nodes have different storage settings, and pg_rewind must not copy
# pages between them.
data_dir=$1
. ./patronictl.sh
attach_to_patroni "$data_dir"
config=$(print_patroni_config_path)
# `$config` is a file or a directory of YAML files. The awk program tracks the top-level key, and matches
# uncommented true values. A quoted value (\047 is a single quote) counts too, because Patroni treats any
# nonempty string as true.
find -L "$config" -maxdepth 1 -type f \( -path "$config" -o -name '*.yml' -o -name '*.yaml' \) -exec awk '
  /^[a-z]/ { section = $1 }
  section != "bootstrap:" && tolower($0) ~ /^[^#]*use_pg_rewind.?: *(true|on|yes|1|"|\047)/ { print FILENAME }
' {} +
