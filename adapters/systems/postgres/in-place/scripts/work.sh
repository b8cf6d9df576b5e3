# Included by every script of an in-place upgrade, whose first argument is the old data directory. state.ts
# explains the state files, and prepare.ts supplies the variables in `$work_dir/variables`.
#
# Data that must not be started is never at a path that a service uses. The old data is in `$fenced_dir` from its
# shutdown onward, and the new data is in `$build_dir` until it is complete.
# shellcheck disable=SC2034,SC2154
. ../../clone/state.sh
. ../../clone/data-directory.sh
. ./keep.sh
work_dir=$(readlink -m "$1").rollgate-upgrade && shift && cd / || exit
state=$work_dir/state
export LC_ALL=C
eval "$(read_state "$work_dir/variables")"
# The variables are unset while no upgrade is prepared.
fenced_dir=${old_data:-}.rollgate-fenced build_dir=${staged_data:-}.rollgate-build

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
# Frees a service's path, at which the upgrade has put only the marker, or copies of the configuration and links.
remove_placeholder() {
  if [ -e "$1/global" ] || [ -e "$1/base" ]; then fail "$1 contains data that this upgrade did not put there. Stop any server that uses the directory, and move it away"; fi
  rm -f "$1/README.rollgate" "$1/postgresql.auto.conf" || exit
  if [ -L "$1/pg_wal" ]; then rm "$1/pg_wal" || exit; fi
  for reference in "$work_dir/config" "$work_dir/links" "$fenced_dir"; do remove_copies "$1" "$reference"; done
  vacate "$1"
}

# A promotion removes `standby.signal` before the first write. `cd` keeps the result valid during a rename.
is_promoted() ( [ "$role" = replica ] && cd "$1" 2>/dev/null && [ ! -e standby.signal ] && [ -e global/pg_control ] )

# pg_upgrade starts on timeline 1, so a later one reveals a promotion even if the node has become a standby again.
was_new_data_promoted() {
  has exposed && [ "$role" = replica ] || return
  if [ -d "$build_dir" ] || has withdrawn; then converted_dir=$build_dir; else converted_dir=$new_data; fi
  is_promoted "$converted_dir" || control_value "$new_bin" "$converted_dir" "Latest checkpoint's TimeLineID" 2>/dev/null | grep -qvx 1
}

# PostgreSQL updates the control file before it changes any relation file, both as a primary and as a standby.
was_started() { server_pid "$1" >/dev/null || ! cmp -s "$1/global/pg_control" "$work_dir/pg_control"; }
