# Prints the configuration lines that define Patroni's callbacks, which stop-callback.ts parses.
data_dir=$1
. ./patronictl.sh
attach_to_patroni "$data_dir"
print_patroni_callbacks
