# Installs RPMs and moves their version locks to the new version. Called by dnf.ts.
# Arguments, after those of install.sh: the package names, the dnf option that disables all repositories,
# then the installation command.
#
# install.sh takes the installation lock, rejects a superseded operation, and defines `run_logged`, which
# prints the end of the output and exits with 0 or 1. `locked` prints the packages that have a dnf version
# lock.
. ./install.sh
. ./locked.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
dnf_install() {
  names=$1 offline=$2; shift 2
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  locked=$(locked $names)
  as_root "$@" || return
  # A lock names a version, and `add` locks the installed one. This must work without reachable repositories.
  for name in $locked; do
    for change in delete add; do as_root dnf versionlock "$offline" "$change" "$name"; done
  done
}
run_logged dnf_install "$@"
