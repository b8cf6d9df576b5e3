# Installs exact package versions for apt.ts. It first caches installed packages that no repository provides,
# and afterward restores package holds. If apt fails, it retries after installing from the cache or repairing
# an interrupted installation.
# Arguments, after those of install.sh: the repair command, the command that installs cached packages, the
# NAME=VERSION list, the command that installs dpkg-repack, then the installation command.
#
# install.sh takes the installation lock, rejects a superseded operation, and defines `run_logged`, which
# collects the output in `$log` and exits with 0 or 1.
. ./install.sh
. ./apt-cache.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
apt_install() {
  repair=$1 restore=$2 packages=$3 repack_installer=$4; shift 4
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  names=$(printf '%s\n' $packages | sed 's/=.*//')
  # Save the current versions for a rollback. The empty argument skips those that can still be downloaded.
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  cache_packages "" $names || return
  # apt releases the hold on a package that it installs.
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  held=$(apt-mark showhold $names)
  if install_with_retry "$@"; then code=0; else code=1; fi
  for name in $held; do as_root apt-mark hold "$name"; done
  return "$code"
}
# shellcheck disable=SC2329 # `apt_install` calls this function.
install_with_retry() {
  as_root "$@" && return
  # In a rollback, the repository may have dropped the version. If any package is cached, install the cached
  # files with dpkg, and let a second apt run determine the result.
  for package in $packages; do
    # shellcheck disable=SC2086 # The individual words contain no spaces.
    ! is_cached "$package" || { as_root $restore; as_root "$@"; return; }
  done
  # apt prints this advice if an earlier installation was interrupted.
  grep -q 'dpkg --configure -a' "$log" || return 1
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  as_root $repair
  as_root "$@"
}
run_logged apt_install "$@"
