# Installs RPMs and moves their version locks to the new version. Called by dnf.ts.
# Arguments, after those of install.sh: the package names, the dnf option that disables all repositories,
# then the installation command.
. ./install.sh
. ./locked.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
dnf_install() {
  names=$1 offline=$2; shift 2
  # shellcheck disable=SC2086 # The individual words contain no spaces.
  locked=$(locked $names)
  as_root "$@" || return
  for name in $locked; do
    for change in delete add; do as_root dnf versionlock "$offline" "$change" "$name"; done
  done
}
run_logged dnf_install "$@"
