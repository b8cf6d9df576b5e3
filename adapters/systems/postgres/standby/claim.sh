# Usage: claim.sh DATA_DIRECTORY UPGRADE_NAME OLD_BINDIR NEW_BINDIR ROLE [TABLESPACE_DIRECTORY...]
#
# Reserves an empty host as a target of a major upgrade, and saves the arguments for the later scripts.
# rollgate deletes data only on hosts that it has reserved.
data_dir=$1 upgrade_name=$2 source_bin=$3 target_bin=$4 role=$5; shift 5
. ./work.sh
reserved_by=$(read_state "$reserved_by_file")
if [ -z "$reserved_by" ]; then
  for directory in "$data_dir" "$@"; do is_empty "$directory" || fail "$directory is not empty"; done
  mkdir -p "${work_dir%/*}" && (umask 077; mkdir -p "$work_dir") || exit
  write_state "$old_bin_file" "$source_bin"; write_state "$new_bin_file" "$target_bin"
  write_state "$role_file" "$role"; write_state "$tablespaces_file" "$(printf '%s\n' "$@")"
  # The name comes last, so that an interrupted reservation is repeated in full.
  write_state "$reserved_by_file" "$upgrade_name"
elif [ "$reserved_by" != "$upgrade_name" ]; then fail "$work_dir belongs to a different major upgrade: $reserved_by"; fi
