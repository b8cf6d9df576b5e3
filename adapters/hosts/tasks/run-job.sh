# Runs a job's script with the remaining arguments, and records its exit code in the directory `$job`.
. ../../shell/flush.sh
job=$1 job_script=$2; shift 2
# Only one process can create the link. It is flushed first, so that a power failure cannot make the job run twice.
ln -s $$ "$job/pid" 2>/dev/null && flush "$job" "${job%/*}" || exit
(eval "$job_script")
echo $? >"$job/code.new" && flush "$job/code.new" && mv "$job/code.new" "$job/code" && flush "$job"
