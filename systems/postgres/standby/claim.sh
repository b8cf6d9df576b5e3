# Usage: claim.sh DATA_DIRECTORY UPGRADE_NAME OLD_BINDIR NEW_BINDIR ROLE [TABLESPACE_DIRECTORY...]
#
# Reserves a target host for a major upgrade, and stores the arguments as state files (see work.sh). work.ts
# is the caller. The script fails if a directory contains data or another upgrade has reserved the host.
# rollgate deletes data only on hosts with its `mark`.
#
# The host will receive a clone of the source cluster and run `pg_upgrade` on it. work.sh consumes
# DATA_DIRECTORY (`$data`), so `$1` is UPGRADE_NAME. `read_state` and `write_state` access one durable file
# per name in the working directory `$work`.
. ./work.sh
if [ -z "$(read_state mark)" ]; then
  mark=$1 old_bin=$2 new_bin=$3 user=$4; shift 4
  for directory in "$data" "$@"; do is_empty "$directory" || fail "$directory is not empty"; done
  mkdir -p "${work%/*}" && (umask 077; mkdir -p "$work") || exit
  # Later scripts read the binary directories (`former`, `later`), the database role and the tablespace
  # directories (`places`). The mark comes last, so that an interrupted reservation is repeated in full.
  write_state former "$old_bin"; write_state later "$new_bin"; write_state user "$user"; write_state places "$(printf '%s\n' "$@")"; write_state mark "$mark"
elif [ "$(read_state mark)" != "$1" ]; then fail "$work belongs to a different major upgrade: $(read_state mark)"; fi
