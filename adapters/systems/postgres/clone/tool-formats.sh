# Usage: tool-formats.sh DATA_DIRECTORY BINDIR READS_WAL
#
# Tries the formats that the scripts of storage changes and in-place upgrades parse while a node is stopped. Prints
# each one that it does not recognize. Read-only.
. ./data-directory.sh
. ../storage/copy-wal.sh
data_dir=$1 bin_dir=$2 reads_wal=$3
export LC_ALL=C

try_field() { control_value "$bin_dir" "$data_dir" "$1" | grep -qxE "$2" || echo "\"$1\" in the output of pg_controldata"; }
try_field 'Database cluster state' 'in production|in (archive|crash) recovery|shutting down|shut down( in recovery)?'
try_field "Latest checkpoint's REDO WAL file" '[0-9A-F]{24}'
for field in 'Latest checkpoint location' 'Minimum recovery ending location'; do try_field "$field" '[0-9A-F]+/[0-9A-F]+'; done
for field in 'Database system identifier' "Latest checkpoint's TimeLineID" 'Bytes per WAL segment' 'Data page checksum version'; do try_field "$field" '[0-9]+'; done

[ "$reads_wal" = true ] && segment_size=$(control_value "$bin_dir" "$data_dir" 'Bytes per WAL segment') || exit 0
# Any segment will do, and the server may recycle one at any time.
for file in "$data_dir"/pg_wal/0???????????????????????; do
  if is_written "$file" "$segment_size" && "$bin_dir/pg_waldump" -n 1 "$file" | grep -qE '^rmgr: [^,]*, tx: *[0-9]+,.* desc: '; then exit 0; fi
done
echo 'the WAL page header or the output of pg_waldump'
