# A script that outlasts whoever has begun it. `$1` begin, look or end, `$2` the directory of the job, `$3` what tells it from
# other jobs there; for begin then the script and its arguments. Its processes hold `alive`.
# Prints `runs`, `none`, `other` followed by the command line of the other job, or the exit code followed by the output.
. ../../../shell/lasts.sh
verb=$1 job=$2 which=$3; shift 3
[ "$verb" = begin ] || [ -d "$job" ] || { echo none; exit; }
exec 9<"${job%/*}/"
flock -w 15 9 || { echo "timed out waiting for the lock on ${job%/*}" >&2; exit 1; }
runs() { [ -e "$job/alive" ] && ! flock -n "$job/alive" true && ! [ -e "$job/code" ]; }
is_it() { [ "$(cat "$job/which" 2>/dev/null)" = "$which" ]; }
forget() { [ ! -d "$job" ] || { (cd "$job" && rm -f alive which pid out err code code.new) && rmdir "$job"; }; }

if [ "$verb" = end ]; then
  for signal in TERM KILL; do
    if runs; then kill -s "$signal" -- "-$(cat "$job/pid")"; flock -w 5 "$job/alive" true; fi
  done
  if runs; then echo "could not terminate a process that holds the lock $job/alive" >&2; exit 1; fi
  forget && echo none
elif runs; then
  if is_it; then echo runs; else echo other; cat "/proc/$(cat "$job/pid")/cmdline" || true; fi
elif is_it && [ -s "$job/code" ]; then
  cat "$job/code" "$job/out"; tail -c 8000 "$job/err" >&2
elif [ "$verb" = look ]; then
  echo none
else
  lasts || { echo 'the background job would be killed when the worker disconnects. Set KillUserProcesses=no in logind.conf on this host' >&2; exit 1; }
  forget && mkdir -m 700 "$job" && echo "$which" >"$job/which" && cd / || exit
  exec 8>"$job/alive"; flock 8
  # It keeps the others out until they can find its process.
  # shellcheck disable=SC2016
  setsid sh -c '
    job=$1 text=$2; shift 2
    echo $$ >"$job/pid" || exit; exec 9<&-
    /bin/sh -c "$text" rollgate "$@"; echo $? >"$job/code.new" && mv "$job/code.new" "$job/code"
  ' rollgate "$job" "$@" </dev/null >"$job/out" 2>"$job/err" &
  echo runs
fi
