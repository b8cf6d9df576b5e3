# Defines the paths on a target host of a major upgrade. The including script sets `$data_dir`.
#
# The upgrade clones the source primary into `$clone_dir`, promotes the clone, converts it into `$upgraded_dir`
# with pg_upgrade, and renames the result to the initially empty data directory.
# shellcheck disable=SC2034
. ../clone/state.sh
. ../clone/data-directory.sh
data_dir=$(readlink -m "$data_dir") && cd / || exit
work_dir=$data_dir.rollgate-major
clone_dir=$work_dir/old upgraded_dir=$work_dir/new source_config_dir=$work_dir/carried

# These state files are written when the upgrade reserves the host.
old_bin_file=$work_dir/former new_bin_file=$work_dir/later role_file=$work_dir/user
tablespaces_file=$work_dir/places reserved_by_file=$work_dir/mark
# These record the progress, in this order.
backup_complete_file=$work_dir/copied promotion_lsn_file=$work_dir/position promoted_file=$work_dir/promoted
upgraded_file=$work_dir/upgraded fenced_roles_file=$work_dir/logins system_id_file=$work_dir/identity
unknown_settings_file=$work_dir/unknown target_complete_file=$work_dir/whole

export LC_ALL=C
old_bin=$(read_state "$old_bin_file") new_bin=$(read_state "$new_bin_file")

# A directory that cannot be read is not empty.
is_empty() { [ ! -e "$1" ] || { entries=$(ls -A "$1") && [ -z "$entries" ]; }; }

# `data_origin DIRECTORY` prints `none`, `this-upgrade` or `foreign`. The upgrade records the target's system
# identifier before it creates any data. Its unfinished base backup has no control file yet.
data_origin() {
  if is_empty "$1"; then echo none
  elif ! has_state "$system_id_file"; then echo foreign
  elif [ ! -e "$1/global/pg_control" ]; then echo this-upgrade
  elif [ "$(control_value "$new_bin" "$1" 'Database system identifier')" = "$(read_state "$system_id_file")" ]; then echo this-upgrade
  else echo foreign; fi
}

# `clear_tablespaces BINDIR` removes that major version's subdirectory from each tablespace directory.
clear_tablespaces() {
  read_state "$tablespaces_file" | while read -r directory; do
    [ -d "$directory" ] || continue
    major=$("$1/postgres" --version | sed 's/[^0-9]*//; s/[^0-9].*//')
    find "$directory/" -mindepth 1 -maxdepth 1 -regex ".*/PG_${major}_[0-9]+" -exec rm -rf {} + || exit
  done
}
