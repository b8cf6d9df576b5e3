# Precedes every script of a backup tool. Such tools read their configuration from the environment of the server in
# $BACKUP_DATA_DIR, if one is running there. $BACKUP_EXPORTS has the variables that take precedence.
. ../server/environment.sh
if [ -n "$BACKUP_DATA_DIR" ] && [ -e "$BACKUP_DATA_DIR/postmaster.pid" ]; then cd "$BACKUP_DATA_DIR" && import_server_environment; fi
cd / && eval "$BACKUP_EXPORTS" || exit
