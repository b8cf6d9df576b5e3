# Prints the settings with which Patroni does additional work in a promotion. Called by direct-promotion.ts.
# shellcheck disable=SC2154 # `attach_to_patroni` sets `$patroni_config` and `$settings`.
data_dir=$1
. ./patronictl.sh
attach_to_patroni "$data_dir"
printf '%s\n' "$settings" | grep -o '^PATRONI_CITUS_[A-Z]*'
# grep exits with 1 if nothing matches, and with 2 if it could not read a file.
grep -RhE '^[^#]*(pre_promote|on_role_change|citus["'\'']? *:)' "$patroni_config" || [ $? = 1 ]
