# Usage: unpack.sh DATA_DIRECTORY
#
# Builds a replica's new data from the primary's archive (see pack.sh) and the replica's own relation files. The
# script prints the path and local size of each file whose size differs on the primary, with -1 for a missing
# relation. A standby maintains its own free space and visibility maps, so these may differ.
# shellcheck disable=SC2154
. ./build.sh
require_decision none
if has converted; then exit 0; fi
remove_build
for directory in "$build_dir" "${new_wal:-$build_dir/pg_wal}"; do mkdir "$directory" && chmod --reference="$fenced_dir" "$directory" || exit; done
if [ -n "$new_wal" ]; then ln -s "$new_wal" "$build_dir/pg_wal" || exit; fi
cp -a "$work_dir/links/pg_tblspc" "$build_dir/" && : >"$build_dir/standby.signal" || exit
unpack catalog.tar

# These links keep special characters out of the lists.
cd "$work_dir" && ln -sfn "$fenced_dir" old && ln -sfn "$build_dir" new && mv new/manifest . && : >transfers || exit
find -L old/base old/pg_tblspc -name lost+found -prune -o -type f -printf '%p %s\n' >files || exit
# Each line of `transfers` has the arguments of one `cp`. Files that keep their names are grouped by directory.
awk '
  function emit(directory) { if (count[directory]) print batch[directory], directory >"transfers"; batch[directory] = ""; count[directory] = 0 }
  pass == 1 { sizes[$1] = $2; next }
  {
    source = "old/" $1; target = "new/" $2
    size = (source in sizes) ? sizes[source] : (target ~ /\.[0-9]+$/) ? 0 : -1
    if (size != $3 && target !~ /_(fsm|vm)/) print $2, size
    if (!(source in sizes)) next
    name = source; sub(/.*\//, "", name); directory = target; sub(/[^\/]*$/, "", directory)
    if (directory name != target) { print source, target >"transfers"; next }
    batch[directory] = batch[directory] " " source
    if (++count[directory] == 500) emit(directory)
  }
  END { for (directory in count) emit(directory) }
' pass=1 files pass=2 manifest || exit
case $mode in
  link) method=--link ;;
  clone) method=--reflink=always ;;
  *) method=--preserve=mode ;;
esac
xargs -r -L 1 -P 4 cp "$method" <transfers && sync_build
