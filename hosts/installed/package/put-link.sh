# `$1` where it leads, `$2` what it is made as, `$3` the link.
. ./install.sh
# shellcheck disable=SC2329 # `logged` runs it.
put_link() { as_root ln -sfn "$1" "$2" && as_root mv -fT "$2" "$3" && sync; }
logged put_link "$@"
