# Usage: status.sh DATA_DIRECTORY [NAME VALUE]
#
# Prints the progress of a major upgrade on this target host as `name value` lines, which `HostState` in
# work.ts describes. If NAME is given and the host is reserved (has a `mark`), that state file is written
# first.
#
# This kind of major upgrade clones the source primary onto a target host, promotes the clone, and runs
# `pg_upgrade` on it. Logical replication then delivers the source's later changes. work.sh consumes
# DATA_DIRECTORY. `read_state` and `write_state` access one durable file per name in the working directory
# `$work`.
. ./work.sh
[ $# -eq 0 ] || [ -z "$(read_state mark)" ] || write_state "$1" "$2"
# The data directory is empty (`none`), was filled by this upgrade (`ours`), or has other data (`others`).
echo "data $(data_origin)"
# Print the state files that exist. The future primary gets them in this order, and a replica needs only 1, 5
# and 6:
#
# 1. mark: The named upgrade has reserved the host.
# 2. copied: The base backup is complete.
# 3. attempted, position, promoted: The promotion was requested, was assigned this LSN, and has finished.
# 4. logins: These roles are set to NOLOGIN after pg_upgrade.
# 5. identity: Data with this system identifier belongs to the upgrade.
# 6. whole: The target cluster is complete. A rollback must now write `condemned` before deleting it.
for name in mark copied attempted position promoted identity logins whole condemned; do [ ! -e "$work/$name" ] || echo "$name $(read_state "$name")"; done
