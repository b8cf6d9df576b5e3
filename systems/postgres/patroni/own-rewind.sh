# Prints the files of this node's Patroni that turn pg_rewind on, and fails where they are not known. What stands below `bootstrap`
# has counted once, when the cluster was made.
. ./own-tool.sh
find -L "$config" -maxdepth 1 -type f \( -path "$config" -o -name '*.yml' -o -name '*.yaml' \) -exec awk '
  /^[a-z]/ { section = $1 }
  section != "bootstrap:" && tolower($0) ~ /^[^#]*use_pg_rewind.?: *(true|on|yes|1|"|\047)/ { print FILENAME }
' {} +
