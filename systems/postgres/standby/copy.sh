# A base backup of the source, with the options that follow the data directory. What people have put into its directory is kept for
# the new data. https://www.postgresql.org/docs/18/app-pgbasebackup.html
. ./work.sh
. ../growth/own-files.sh
[ -z "$(noted copied)" ] || exit 0
rm -rf "$old" "$work/carried" && clear_places '*' && mkdir "$work/carried" || exit
"$former/pg_basebackup" --pgdata "$old" --checkpoint fast --no-password "$@" && chmod 700 "$old" && cd "$old" || exit
configuration -exec cp -a --parents -t "$work/carried" {} + && flush_listed find "$work/carried" ! -type l -print || exit
rm -f recovery.signal backup_manifest && : >postgresql.auto.conf && echo 'local all all trust' >pg_hba.conf && : >pg_ident.conf || exit
touch standby.signal && flush standby.signal postgresql.auto.conf pg_hba.conf . && note copied yes
