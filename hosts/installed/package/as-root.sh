# Runs shell-quoted commands as root until one fails, and flushes the file systems if all succeed. Called by
# `installAsRoot`. The commands follow the arguments that install.sh consumes.
. ./install.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
all_as_root() {
  for command; do eval "as_root $command" || return; done
  sync
}
run_logged all_as_root "$@"
