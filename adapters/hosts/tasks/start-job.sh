# Starts a detached job, and waits until it has recorded its process ID. Called by job.ts.
# Arguments: the directory of all jobs (by default in the home directory), the job ID, the text of run-job.sh, then
# the job's script and its arguments.
jobs=${1:-${HOME-}/.rollgate-tasks} runner=$3; job=$jobs/$2; shift 3
(umask 077; mkdir -p "$job") && cd / || exit
# macOS has no setsid(1).
detach() { if command -v setsid >/dev/null; then exec setsid "$@"; else exec perl -MPOSIX -e 'setsid; exec @ARGV' "$@"; fi; }
detach /bin/sh -c "$runner" rollgate "$job" "$@" </dev/null >>"$job/output" 2>&1 &
for _ in $(seq 200); do [ ! -L "$job/pid" ] || exit 0; sleep 0.05; done; tail -n 5 "$job/output" >&2; exit 1
