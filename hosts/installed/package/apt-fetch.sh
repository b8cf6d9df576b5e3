# `$1` something where the packages are installed, `$2` the packages with their versions, `$3` the command that installs dpkg-repack,
# then what fetches them.
. ./install.sh
. ./keep.sh
# shellcheck disable=SC2329 # `logged` runs it.
fetch() {
  installed=$1 packages=$2 repack_installer=$3; shift 3
  # shellcheck disable=SC2046,SC2086 # None of these words has a blank.
  [ -z "$installed" ] || set -- keep all $(printf '%s\n' $packages | sed 's/=.*//')
  [ -n "$installed" ] || set -- as_root "$@"
  # Its lists may be from before the target, or name what is gone.
  "$@" || { as_root apt-get update && "$@"; }
}
logged fetch "$@"
