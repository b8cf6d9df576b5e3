# Runs shell-quoted commands as root until one fails, and flushes the file systems if all succeed. Called by
# `installAsRoot`. The commands follow the arguments that install.sh consumes.
#
# Installers use this script to stage packages and to replace binaries. install.sh takes the installation
# lock, rejects a superseded operation, and defines `run_logged`, which prints the end of the output and exits
# with 0 or 1. Each argument is one command, which `eval` splits into words.
. ./install.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
all_as_root() {
  for command; do eval "as_root $command" || return; done
  sync
}
run_logged all_as_root "$@"
