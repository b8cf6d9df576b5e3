# Runs a Python script with the interpreter, environment and configuration of the Patroni that manages the data
# directory `$1`. Called by dcs.ts.
data_dir=$1 python_script=$2; shift 2
. ./patronictl.sh
attach_to_patroni "$data_dir"
"$(echo "$arguments" | head -n 1)" -c "$python_script" "$patroni_config" "$@"
