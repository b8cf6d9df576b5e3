# Usage: select-differing.sh DATA_DIRECTORY ARCHIVE_NAME <OUTPUT_OF_UNPACK
#
# Lists the files that the primary must send to a replica, and prints the first one. A primary extends relations
# with empty pages without writing WAL, so a replica that lacks only such pages needs nothing.
# shellcheck disable=SC2154
. ./work.sh
cd "$build_dir" || exit
while read -r path size; do
  missing=$(($(stat -c %s "$path") - size))
  if [ "$size" -lt 0 ] || [ "$missing" -lt 0 ] || ! cmp -s -i "$size:0" -n "$missing" "$path" /dev/zero; then echo "$path"; fi
done >"$work_dir/$1.list" && head -n 1 "$work_dir/$1.list"
