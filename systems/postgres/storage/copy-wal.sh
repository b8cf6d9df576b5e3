# Defines `copy_wal` and `copy_archive_status`, which cut-over.sh calls just before it switches a stopped
# replica from its data directory (`$data`) to a second copy, the inactive storage (`$inactive`). That switch
# moves the node to a new directory or data checksum setting, or back in a rollback.
#
# A temporary standby has kept the inactive storage current, but may lag behind. Copying the node's WAL
# ensures that no commit that the node has acknowledged is lost. The including script provides `$bin` (the
# PostgreSQL binaries), `control_value` (a field of pg_controldata), `flush` (fsync) and `fail`.
# shellcheck disable=SC2154

# Prints the LSN, in bytes, at which a segment starts. Its name has three groups of eight hexadecimal digits: the timeline, the upper
# 32 bits of the LSN, and the number of the segment within those 4 GiB.
# `set --` strips the timeline from `$1`. `${1%????????}` is then the second group, and `${1#????????}` the
# third.
segment_start() { set -- "${1#????????}"; echo $(((0x${1%????????} << 32) + 0x${1#????????} * segment_size)); }

# A recycled segment has a new name, but keeps its previous address in the page header until it is written.
# See xlp_pageaddr in src/include/access/xlog_internal.h.
# `od` reads that address, the 8 bytes at offset 8.
is_written() { [ -f "$1" ] && [ "$(od -An -tu8 -j8 -N8 "$1" | tr -d ' ')" = "$(segment_start "${1##*/}")" ]; }
# Succeeds at the first argument that is a written segment. `! A || B` runs B if A succeeds.
is_any_written() { for file; do ! is_written "$file" || return 0; done; false; }
count_records() { "$bin/pg_waldump" "$1" 2>/dev/null | grep -c '^rmgr'; }

# Succeeds if the inactive storage should keep its copy of a segment: recovery starts after it, it is
# identical, or the node's copy is damaged. Damage is possible because a broken storage may be the reason for
# a rollback. The inactive storage received its WAL from the node, so an intact original never has fewer
# records. pg_waldump stops at the first invalid record, so the count selects the file that can be replayed
# further.
has_usable_copy() {
  original=$data/pg_wal/$1 copy=$inactive/pg_wal/$1
  is_written "$copy" || return
  [ "$(segment_start "$1")" -lt "$redo_start" ] || cmp -s "$original" "$copy" || [ "$(count_records "$original")" -lt "$(count_records "$copy")" ]
}

copy_wal_file() {
  temporary=$inactive/pg_wal/xlogtemp.rollgate
  cp -p "$data/pg_wal/$1" "$temporary" && flush "$temporary" && mv "$temporary" "$inactive/pg_wal/$1" || exit
}

# `require_contiguous_wal FIRST LAST` takes the start LSNs of two segments. The segments between them may be on any timeline.
require_contiguous_wal() {
  lsn=$1
  while [ "$lsn" -le "$2" ]; do
    name=$(printf %08X%08X $((lsn >> 32)) $(((lsn & 0xFFFFFFFF) / segment_size)))
    is_any_written "$inactive"/pg_wal/????????"$name" || fail "$inactive cannot catch up because WAL segment $name is missing from both the old and the new storage"
    lsn=$((lsn + segment_size))
  done
}

# Copies the segments and history files, and fails if recovery would hit a gap between the inactive storage's
# last checkpoint and the node's newest segment.
copy_wal() {
  segment_size=$(control_value "$bin" "$inactive" 'Bytes per WAL segment') || exit
  redo_segment=$(control_value "$bin" "$inactive" "Latest checkpoint's REDO WAL file") || exit
  redo_start=$(segment_start "$redo_segment"); last_start=$redo_start
  names=$(ls "$data/pg_wal/") || exit
  for name in $(echo "$names" | grep -xE '[0-9A-F]{24}'); do
    is_written "$data/pg_wal/$name" || continue
    start=$(segment_start "$name")
    [ "$start" -le "$last_start" ] || last_start=$start
    has_usable_copy "$name" || copy_wal_file "$name"
  done
  for name in $(echo "$names" | grep -E '\.(history|partial|backup)$'); do copy_wal_file "$name"; done
  require_contiguous_wal "$redo_start" "$last_start"
}

# The archiver must neither repeat nor skip a segment after the cutover.
copy_archive_status() {
  for file in "$data"/pg_wal/archive_status/*; do
    name=${file##*/}; status=$inactive/pg_wal/archive_status/${name%.*}
    # Replace the segment's status with the node's. In an empty directory, `$file` is the unmatched pattern.
    [ ! -e "$file" ] || { rm -f "$status.done" "$status.ready" && cp -p "$file" "${status%/*}"; } || exit
  done
}
