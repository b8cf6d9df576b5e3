# Usage: status.sh DATA_DIRECTORY [NAME VALUE]
#
# Prints the progress of a major upgrade on this target host: the origin of its data, and a `name value` line
# for each state file that exists. If NAME is given and the upgrade has reserved the host, that state file is
# written first. work.ts parses the output.
data_dir=$1 updated_name=${2-} updated_value=${3-}
. ./work.sh
promotion_attempted_file=$work_dir/attempted deletion_allowed_file=$work_dir/condemned
if [ -n "$updated_name" ] && has_state "$reserved_by_file"; then write_state "$work_dir/$updated_name" "$updated_value"; fi
echo "data $(data_origin "$data_dir")"
for file in "$reserved_by_file" "$backup_complete_file" "$promotion_attempted_file" "$promotion_lsn_file" "$promoted_file" \
  "$system_id_file" "$fenced_roles_file" "$target_complete_file" "$deletion_allowed_file"; do
  if [ -e "$file" ]; then echo "${file##*/} $(read_state "$file")"; fi
done
