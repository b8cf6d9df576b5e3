# Defines `copy_wal` and `copy_archive_status`, which run just before a stopped replica switches from its data
# directory (SOURCE) to a second copy (TARGET). The target may lag behind, so it needs the source's WAL, or
# commits that the replica has acknowledged would be lost. Both functions exit on failure.

# `segment_start_lsn NAME SEGMENT_SIZE` prints a byte offset. A segment's name has three groups of eight
# hexadecimal digits: the timeline, the upper 32 bits of the LSN, and the segment's number within those 4 GiB.
segment_start_lsn() {
  without_timeline=${1#????????}; upper_bits=${without_timeline%????????} segment_number=${without_timeline#????????}
  echo $(((0x$upper_bits << 32) + 0x$segment_number * $2))
}

# Prints the 8 bytes at offset 8 of a segment: xlp_pageaddr in src/include/access/xlog_internal.h.
header_lsn() { od -An -tu8 -j8 -N8 "$1" | tr -d ' '; }
# `is_written FILE SEGMENT_SIZE` is false for a recycled segment, which has a new name but its previous header.
is_written() { [ -f "$1" ] && [ "$(header_lsn "$1")" = "$(segment_start_lsn "${1##*/}" "$2")" ]; }
# `count_valid_records BINDIR FILE` relies on pg_waldump stopping at the first invalid record.
count_valid_records() { "$1/pg_waldump" "$2" 2>/dev/null | grep -c '^rmgr'; }

# `copy_atomically FILE DIRECTORY`
copy_atomically() { cp -p "$1" "$2/xlogtemp.rollgate" && flush "$2/xlogtemp.rollgate" && mv "$2/xlogtemp.rollgate" "$2/${1##*/}" || exit; }

# Fails unless every segment in a range exists, on any timeline.
require_contiguous_wal() {
  directory=$1 lsn=$2 last_lsn=$3 segment_size=$4
  while [ "$lsn" -le "$last_lsn" ]; do
    name=$(printf %08X%08X $((lsn >> 32)) $(((lsn & 0xFFFFFFFF) / segment_size))) is_found=false
    for file in "$directory"/pg_wal/????????"$name"; do if is_written "$file" "$segment_size"; then is_found=true; break; fi; done
    "$is_found" || fail "$directory cannot catch up because WAL segment $name is missing from both the old and the new storage"
    lsn=$((lsn + segment_size))
  done
}

# Copies the segments and history files, and verifies that the target can replay from its last checkpoint to the
# source's newest segment.
copy_wal() {
  bindir=$1 source=$2 target=$3
  segment_size=$(control_value "$bindir" "$target" 'Bytes per WAL segment') || exit
  redo_segment=$(control_value "$bindir" "$target" "Latest checkpoint's REDO WAL file") || exit
  redo_lsn=$(segment_start_lsn "$redo_segment" "$segment_size"); newest_lsn=$redo_lsn
  names=$(ls "$source/pg_wal/") || exit
  for name in $(echo "$names" | grep -xE '[0-9A-F]{24}'); do
    original=$source/pg_wal/$name copy=$target/pg_wal/$name
    is_written "$original" "$segment_size" || continue
    start_lsn=$(segment_start_lsn "$name" "$segment_size")
    [ "$start_lsn" -le "$newest_lsn" ] || newest_lsn=$start_lsn
    if is_written "$copy" "$segment_size"; then
      # Keep a copy that recovery will not read, or that is identical.
      if [ "$start_lsn" -lt "$redo_lsn" ] || cmp -s "$original" "$copy"; then continue; fi
      # The target received its WAL from the source, so an original with fewer records is damaged. That can
      # happen in a rollback from a broken disk.
      if [ "$(count_valid_records "$bindir" "$original")" -lt "$(count_valid_records "$bindir" "$copy")" ]; then continue; fi
    fi
    copy_atomically "$original" "$target/pg_wal"
  done
  for name in $(echo "$names" | grep -E '\.(history|partial|backup)$'); do copy_atomically "$source/pg_wal/$name" "$target/pg_wal"; done
  require_contiguous_wal "$target" "$redo_lsn" "$newest_lsn" "$segment_size"
}

# Gives each segment the source's status, so that the archiver neither repeats nor skips a segment.
copy_archive_status() {
  source=$1/pg_wal/archive_status target=$2/pg_wal/archive_status
  for file in "$source"/*; do
    name=${file##*/}; segment=${name%.*}
    if [ -e "$file" ]; then rm -f "$target/$segment.done" "$target/$segment.ready" && cp -p "$file" "$target" || exit; fi
  done
}
