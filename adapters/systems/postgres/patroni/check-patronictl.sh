# A preflight check, run by patronictl.ts. Succeeds if patronictl reaches the DCS and the REST API, which
# end-maintenance.sh needs after a worker crash. Also prints the configuration lines that define callbacks.
data_dir=$1 scope=$2 member=$3
. ./patronictl.sh
attach_to_patroni "$data_dir"
versions=$(run_patronictl version "$scope" "$member") || exit
# The output has a line "MEMBER: Patroni VERSION" only if the member's REST API responded.
if ! echo "$versions" | grep -q ': Patroni'; then echo "$versions" >&2; exit 1; fi
print_patroni_callbacks
