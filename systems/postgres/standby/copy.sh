# Usage: copy.sh DATA_DIRECTORY PG_BASEBACKUP_OPTION...
#
# Clones the source primary of a major upgrade into `$old` (see work.sh), unless that is already done.
# follow.ts runs this as a background job. The source's configuration files are saved in `$work/carried` for
# the upgraded cluster, and the clone gets minimal ones.
# work.sh consumes DATA_DIRECTORY. It sets `$work` (the working directory next to it), `$old` (the clone,
# which still has the old major version) and `$old_bin` (that version's binaries).
. ./work.sh
. ../clone/base-backup.sh
. ../clone/config-files.sh
# The state file `copied` exists only if an earlier attempt completed every step below.
[ -z "$(read_state copied)" ] || exit 0
# Remove what an interrupted attempt left. claim.sh has verified that the tablespaces had no other data.
rm -rf "$old" "$work/carried" && clear_tablespaces '*' && mkdir "$work/carried" || exit
# This runs pg_basebackup with the remaining arguments, verifies the result, and exits if either fails.
base_backup "$old_bin" "$old" "$@"
chmod 700 "$old" && cd "$old" || exit
# Save the configuration files, and flush the copies to disk before the originals are overwritten.
find_config_files -exec cp -a --parents -t "$work/carried" {} + && flush_listed find "$work/carried" ! -type l -print || exit
# With the source's settings, the clone could archive WAL or accept clients. follow.sh replaces
# postgresql.conf. `trust` is safe, because the clone listens only on a socket that other users cannot reach.
: >postgresql.auto.conf && echo 'local all all trust' >pg_hba.conf && : >pg_ident.conf || exit
# Record completion last, after the files are durable.
flush postgresql.auto.conf pg_hba.conf . && write_state copied yes
