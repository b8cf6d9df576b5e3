# Included by the scripts that add or rebuild a replica. Consumes the first argument, the data directory, and
# sets `$data` to its resolved path. `$config_dir` contains the node's configuration files. The working
# directory `$work` contains:
#
# - copy: The base backup, which `discard` removes.
# - whole: A marker that the backup is complete.
# - staged: A NUL-separated list of the backup's WAL and tablespace directories.
# - own: The saved configuration of a node that is being rebuilt.
# shellcheck disable=SC2034
. ../../../shell/flush.sh
data=$(readlink -m "$1") && shift && cd / || exit
work=$data.rollgate-growth
# Ignore the saved configuration if an operator has since restored the data directory manually.
if [ -d "$work/own" ] && [ ! -e "$data/PG_VERSION" ]; then config_dir=$work/own; else config_dir=$data; fi
. ../clone/config-files.sh
# Remove the marker durably first (`flush` calls fsync), so that a partially deleted backup never counts as
# complete. `touch` provides an empty list if no backup was started.
discard() {
  rm -f "$work/whole" && touch "$work/staged" && flush "$work" && xargs -0 rm -rf "$work/copy" <"$work/staged" && rm "$work/staged"
}
