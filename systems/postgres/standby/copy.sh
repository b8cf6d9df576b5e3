# A base backup of the source, with the options that follow the data directory. What people have put into its directory is kept for
# the new data.
. ./work.sh
. ../clone/base-backup.sh
. ../clone/config-files.sh
[ -z "$(read_state copied)" ] || exit 0
rm -rf "$old" "$work/carried" && clear_places '*' && mkdir "$work/carried" || exit
base_backup "$former" "$old" "$@"
chmod 700 "$old" && cd "$old" || exit
configuration -exec cp -a --parents -t "$work/carried" {} + && flush_listed find "$work/carried" ! -type l -print || exit
: >postgresql.auto.conf && echo 'local all all trust' >pg_hba.conf && : >pg_ident.conf || exit
flush postgresql.auto.conf pg_hba.conf . && write_state copied yes
