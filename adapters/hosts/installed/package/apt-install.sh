# Installs exact Debian package versions (a NAME=VERSION list) with the apt command in the remaining arguments.
# Called by apt.ts through install.sh, which collects the output in `$INSTALL_LOG`.
# shellcheck disable=SC2086 # The lists and commands are split into words, which contain no spaces.
repair_command=$1 install_cached_command=$2 packages=$3 install_repack_command=$4; shift 4
. ./apt-cache.sh

any_cached() { for package; do is_cached "$package" && return; done; }

install_with_retry() {
  as_root "$@" && return
  # In a rollback, the repository may have dropped the version.
  if any_cached $packages; then as_root $install_cached_command
  # apt prints this advice if an earlier installation was interrupted.
  elif grep -q 'dpkg --configure -a' "$INSTALL_LOG"; then as_root $repair_command
  else return 1; fi
  as_root "$@"
}

package_names=$(printf '%s\n' $packages | sed 's/=.*//')
# Save the current versions for a rollback if they can no longer be downloaded.
cache_installed withdrawn "$install_repack_command" $package_names || exit
# apt releases the hold on a package that it installs.
held_names=$(apt-mark showhold $package_names)
install_with_retry "$@"; code=$?
# A failed hold does not fail the installation, because an operator can acknowledge `hold-lost` (pins.ts).
for name in $held_names; do as_root apt-mark hold "$name"; done
exit "$code"
