# Commands of root, each quoted as for a shell, as long as they pass.
. ./install.sh
# shellcheck disable=SC2329 # `logged` runs it.
all_as_root() {
  for command; do eval "as_root $command" || return; done
  sync
}
logged all_as_root "$@"
