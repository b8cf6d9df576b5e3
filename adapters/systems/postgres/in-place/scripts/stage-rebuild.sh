# Usage: stage-rebuild.sh DATA_DIRECTORY old|new <ADDITIONAL_SETTINGS
#
# Fills a version's data directory with only the node's configuration and its WAL and tablespace links, which a
# rebuild preserves. The script prints the location of the old data.
# shellcheck disable=SC2154
. ./work.sh
. ../../clone/data-files.sh
lock_state
! has emptied || fail 'the rebuild has already started'
if [ "$1" = old ]; then source=$fenced_dir target=$old_data major=$from; else source=$work_dir/config target=$new_data major=$to; fi
# The operator may have replaced files, such as a certificate, since they were saved. After the first attempt, a changed
# file could also be an incomplete copy. Settings are excluded, because a tool may have written the old version's.
if [ "$1" = new ] && [ ! -e "$work_dir/config-refreshed" ]; then
  find "$source" -type f ! -name 'postgresql*.conf' -printf '%P\n' | while IFS= read -r file; do
    if [ ! -f "$target/$file" ] || [ ! -r "$target/$file" ] || cmp -s "$target/$file" "$source/$file"; then continue; fi
    cp -fp "$target/$file" "$work_dir/replaced" && flush "$work_dir/replaced" && mv -f "$work_dir/replaced" "$source/$file" &&
      flush "$(dirname "$source/$file")" || exit
  done || exit
  write_state "$work_dir/config-refreshed" yes
fi
remove_placeholder "$target"; cp -a "$work_dir/links" "$target" && cd "$source" || exit
if has wal-volume; then ln -sfn "$(read_state "$state/wal-volume")/wal_$major" "$target/pg_wal" || exit; fi
find_config_files -exec cp -a --parents -t "$target" {} + && cat >>"$target/postgresql.auto.conf" && printf %s "$fenced_dir"
