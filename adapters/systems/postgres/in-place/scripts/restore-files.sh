# Usage: restore-files.sh DATA_DIRECTORY old|new
#
# Gives a rebuilt node its own files back, such as certificates and scripts. Its base backup has those of the primary.
# shellcheck disable=SC2154
. ./work.sh
lock_state
if [ "$1" = old ]; then source=$fenced_dir target=$old_data; else source=$work_dir/config target=$new_data; fi
# A base backup has this file until its first start. After that, the operator may have changed the files.
[ -e "$target/backup_label" ] || exit 0
cd "$source" || exit
find "$work_dir/config" ! -type d -printf './%P\n' | while IFS= read -r file; do
  if [ "$file" = ./postgresql.auto.conf ] || [ ! -e "$file" ]; then continue; fi
  cp -a --parents --remove-destination -t "$target" "$file" && flush "$target/${file%/*}" || exit
  [ -L "$file" ] || flush "$target/$file" || exit
done
