# What people put into a data directory, below the present one; then what `find` is to do with it.
configuration() {
  find . -maxdepth 3 \( -path ./base -o -path ./global -o -path './pg_*' -type d \) -prune -o ! -type d \
    \( -name '*.conf' -o -name '*.crt' -o -name '*.key' -o -name '*.pem' -o -name '*.crl' -o -name '*.keytab' -o -name '*pgpass*' \) "$@"
}
