# Usage: check.sh DATA_DIRECTORY SUPERUSER INITDB_OPTION...
#
# Runs `pg_upgrade --check` against the streaming clone of a major upgrade, and tests the configuration in a
# temporary cluster of the new version. follow.ts runs this before the clone is promoted. new.sh provides the
# functions and lists the environment.
. ./new.sh
init_cluster "$@"; upgrade --check; configure >/dev/null
cd / && rm -rf "$new"
