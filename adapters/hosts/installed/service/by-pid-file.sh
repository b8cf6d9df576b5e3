# Finds the server through its own PID file, which also works if it was started manually. Called by process.ts.
# Arguments: the data directory and the name of the PID file. Prints `data REAL_PATH`, followed by the output
# of describe-process.sh. Exits with 44 if the data directory is missing but could be created. If its parent
# is missing or unwritable, as with an unmounted disk, the script exits with 1.
data_dir=$1 pid_file=$1/$2 pid=''
. ./describe-process.sh
if [ ! -e "$data_dir" ] && [ ! -L "$data_dir" ] && [ -w "${data_dir%/*}/" ]; then exit 44; fi
[ -d "$data_dir" ] || { echo "data directory $data_dir does not exist or is not accessible to the user in host.user" >&2; exit 1; }
printf '%s\n' "data $(readlink -f "$data_dir")"
if [ -e "$pid_file" ]; then read -r pid <"$pid_file"; describe_process "$pid"; fi
