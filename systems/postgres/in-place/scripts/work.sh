# Included by every script of an in-place upgrade, whose first argument is the old data directory. state.ts
# explains the state files, and prepare.ts supplies the variables in `$work_dir/variables`.
#
# Data that must not be started is never at a path that a service uses. The old data is in `$fenced_dir` from its
# shutdown onward, and the new data is in `$build_dir` until it is complete.
# shellcheck disable=SC2034,SC2154
. ../../clone/state.sh
. ../../clone/data-directory.sh
work_dir=$(readlink -m "$1").rollgate-upgrade && shift && cd / || exit
state=$work_dir/state
export LC_ALL=C
eval "$(read_state "$work_dir/variables")"
fenced_dir=$old_data.rollgate-fenced build_dir=$staged_data.rollgate-build

has() { [ -e "$state/$1" ]; }
record() { write_state "$state/$1" "${2:-yes}"; }

# The lock makes checking the decision and acting on it atomic, even for the script of a superseded worker.
lock_state() { exec 6<"$state" && flock 6 || exit; }
require_decision() {
  has record || fail 'the upgrade is not prepared'
  decision=$(read_state "$state/decision")
  [ "${decision:-none}" = "$1" ] || fail "the recorded decision is \"${decision:-none}\", expected \"$1\""
}

# An empty directory would make Patroni or a container's entry point create a cluster.
leave_placeholder() {
  (umask 077; mkdir -p "$1") && echo "rollgate has moved the data to $2 for a major upgrade." >"$1/README.rollgate" && flush "$1" "${1%/*}/" || exit
}
remove_placeholder() {
  if [ -e "$1/global" ] || [ -e "$1/base" ]; then fail "$1 contains data that this upgrade did not put there"; fi
  rm -rf "$1" || exit
}
move_directory() { mv -T "$1" "$2" && flush "${1%/*}/" "${2%/*}/" || exit; }

# PostgreSQL updates the control file before it changes any relation file, both as a primary and as a standby.
was_started() { server_pid "$1" >/dev/null || ! cmp -s "$1/global/pg_control" "$work_dir/pg_control"; }
