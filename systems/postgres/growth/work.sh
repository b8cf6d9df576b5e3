# `$1` the data directory, which may be a link. Beside it, in `$work`, lie the `copy`, a file that says when that is `whole`, the list
# of what is `staged` on other disks, and the `own` configuration of a node that is made anew.
# shellcheck disable=SC2034
. ../../../shell/flush.sh
data=$(readlink -m "$1") && shift && cd / || exit
work=$data.rollgate-growth
# Somebody may have given the node data by hand since its configuration was kept.
if [ -d "$work/own" ] && [ ! -e "$data/PG_VERSION" ]; then own=$work/own; else own=$data; fi
. ../clone/config-files.sh
discard() {
  rm -f "$work/whole" && touch "$work/staged" && flush "$work" && xargs -0 rm -rf "$work/copy" <"$work/staged" && rm "$work/staged"
}
