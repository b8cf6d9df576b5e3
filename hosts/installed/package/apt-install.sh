# Installs exact package versions for apt.ts. It first caches installed packages that no repository provides,
# and afterward restores package holds. If apt fails, it retries after installing from the cache or repairing
# an interrupted installation.
# Arguments, after those of install.sh: the repair command, the command that installs cached packages, the
# NAME=VERSION list, the command that installs dpkg-repack, then the installation command.
. ./install.sh
. ./keep.sh
# shellcheck disable=SC2329 # `logged` runs it.
by_apt() {
  repair=$1 restore=$2 packages=$3 repack_installer=$4; shift 4
  # shellcheck disable=SC2086 # None of these words has a blank.
  names=$(printf '%s\n' $packages | sed 's/=.*//')
  # shellcheck disable=SC2086 # None of these words has a blank.
  keep "" $names || return
  # shellcheck disable=SC2086 # None of these words has a blank.
  held=$(apt-mark showhold $names)
  if change "$@"; then code=0; else code=1; fi
  for name in $held; do as_root apt-mark hold "$name"; done
  return "$code"
}
# shellcheck disable=SC2329 # See above.
change() {
  as_root "$@" && return
  for package in $packages; do
    # shellcheck disable=SC2086 # Its words have no blanks.
    ! is_kept "$package" || { as_root $restore; as_root "$@"; return; }
  done
  grep -q 'dpkg --configure -a' "$log" || return 1
  # shellcheck disable=SC2086 # Its words have no blanks.
  as_root $repair
  as_root "$@"
}
logged by_apt "$@"
