# Installs RPMs and moves their dnf version locks to the new version. The remaining arguments are the
# installation command. Called by dnf.ts.
package_names=$1 disable_repositories_option=$2; shift 2
. ./locked.sh
# shellcheck disable=SC2086 # The individual words contain no spaces.
locked_names=$(version_locked_rpms $package_names)
as_root "$@" || exit
# A lock names a version, and `add` locks the installed one. This must work without reachable repositories.
for name in $locked_names; do
  for change in delete add; do as_root dnf versionlock "$disable_repositories_option" "$change" "$name"; done
done
