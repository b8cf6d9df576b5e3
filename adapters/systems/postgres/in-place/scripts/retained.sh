# Usage: retained.sh DATA_DIRECTORY
#
# Prints the directories that release.sh has kept, and their WAL and tablespace directories if a rebuild has moved
# those aside, followed by the directories that keep.sh has listed. Read-only.
. ./keep.sh
for kept in "$(readlink -m "$1")".rollgate-????????T??????Z; do
  for path in "$kept" "$kept/pg_wal" "$kept"/pg_tblspc/*; do
    case $(readlink -e "$path") in *".${kept##*.}") readlink -e "$path" ;; esac
  done
done
[ ! -e "$kept_list" ] || sort -u "$kept_list" | while IFS= read -r path; do
  if [ -e "$path" ]; then printf '%s\n' "$path"; fi
done
