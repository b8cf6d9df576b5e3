# Usage: copy.sh DATA_DIRECTORY PG_BASEBACKUP_OPTION...
#
# Clones the source primary of a major upgrade into `$old` (see work.sh), unless that is already done.
# follow.ts runs this as a background job. The source's configuration files are saved in `$work/carried` for
# the upgraded cluster, and the clone gets minimal ones.
. ./work.sh
. ../clone/base-backup.sh
. ../clone/config-files.sh
[ -z "$(read_state copied)" ] || exit 0
rm -rf "$old" "$work/carried" && clear_tablespaces '*' && mkdir "$work/carried" || exit
base_backup "$old_bin" "$old" "$@"
chmod 700 "$old" && cd "$old" || exit
find_config_files -exec cp -a --parents -t "$work/carried" {} + && flush_listed find "$work/carried" ! -type l -print || exit
: >postgresql.auto.conf && echo 'local all all trust' >pg_hba.conf && : >pg_ident.conf || exit
flush postgresql.auto.conf pg_hba.conf . && write_state copied yes
