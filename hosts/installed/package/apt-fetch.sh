# Downloads the target packages, or caches the installed packages for a rollback. Called by apt.ts.
# Arguments, after those of install.sh: a non-empty value if the packages are installed, the NAME=VERSION
# list, the command that installs dpkg-repack, then the download command.
. ./install.sh
. ./apt-cache.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
fetch() {
  installed=$1 packages=$2 repack_installer=$3; shift 3
  # shellcheck disable=SC2046,SC2086 # The individual words contain no spaces.
  [ -z "$installed" ] || set -- cache_packages all $(printf '%s\n' $packages | sed 's/=.*//')
  [ -n "$installed" ] || set -- as_root "$@"
  # The package lists may be outdated, so update them and retry after a failure.
  "$@" || { as_root apt-get update && "$@"; }
}
run_logged fetch "$@"
