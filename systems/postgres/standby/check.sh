# Usage: check.sh DATA_DIRECTORY SUPERUSER INITDB_OPTION...
#
# Tests whether a clone can be upgraded, while it is still a standby of the source. follow.ts runs this
# before the promotion, after which fixes on the source no longer reach the clone. A nonzero exit code means
# failure.
#
# This kind of major upgrade clones the source primary onto a target host, promotes the clone, and runs
# `pg_upgrade` on it. Logical replication then delivers the source's later changes.
# This consumes the first two arguments, and defines `$new` and the functions below, which exit on failure.
. ./new.sh
# Run the new version's `initdb` in the temporary directory `$new`, and `pg_upgrade --check` from the clone to
# it. Then install the source's configuration files there, and verify that the new version can load them.
init_cluster "$@"; upgrade --check; configure >/dev/null
cd / && rm -rf "$new"
