# Included by scripts that preserve configuration across a base backup. `find_config_files EXPRESSION...`
# applies a `find` expression to the configuration files, certificates and credentials in the current
# directory, which must be a data directory.
find_config_files() {
  # Skip the directories with PostgreSQL's own data. `-type d` keeps files such as pg_hba.conf in the search.
  find . -maxdepth 3 \( -path ./base -o -path ./global -o -path './pg_*' -type d \) -prune -o ! -type d \
    \( -name '*.conf' -o -name '*.crt' -o -name '*.key' -o -name '*.pem' -o -name '*.crl' -o -name '*.keytab' -o -name '*pgpass*' \) "$@"
}
