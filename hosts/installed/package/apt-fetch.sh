# Downloads the target packages, or caches the installed packages for a rollback. Called by apt.ts.
# Arguments, after those of install.sh: a non-empty value if the packages are installed, the NAME=VERSION
# list, the command that installs dpkg-repack, then the download command.
#
# install.sh takes the installation lock, rejects a superseded operation, and defines `run_logged`, which runs
# a command, prints the end of its output and exits with 0 or 1.
. ./install.sh
. ./apt-cache.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
fetch() {
  installed=$1 packages=$2 repack_installer=$3; shift 3
  # Build the command in `$@`. `cache_packages all NAME...` saves installed packages in /var/cache/rollgate,
  # and uses `$repack_installer` if one must be rebuilt from its files.
  # shellcheck disable=SC2046,SC2086 # The individual words contain no spaces.
  [ -z "$installed" ] || set -- cache_packages all $(printf '%s\n' $packages | sed 's/=.*//')
  [ -n "$installed" ] || set -- as_root "$@"
  # The package lists may be outdated, so update them and retry after a failure.
  "$@" || { as_root apt-get update && "$@"; }
}
run_logged fetch "$@"
