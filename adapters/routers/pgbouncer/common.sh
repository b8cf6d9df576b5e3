# The settings and helpers of every PgBouncer script. The settings are the first eight arguments (see
# `scriptArguments` in scripts.ts). They have uppercase names and never change. Lists are separated by spaces.
# shellcheck disable=SC2034 # The including scripts use the settings.

# Each PgBouncer process has its own socket directory.
SOCKET_DIRS=$1 CONSOLE_CONNINFO=$2 EXTRA_CONFIG_FILES=$3
# These entries of PgBouncer's [databases] section must point to the primary.
WRITE_ENTRIES=$4
NODE_ADDRESSES=$5 NODE_CONNINFO=$6 REJECTS_WRITES_SQL=$7
# The address of the only node that this PgBouncer serves, or empty if it serves all nodes.
COLOCATED_NODE=$8

# Bypass Debian's psql wrapper, which adds 0.1 seconds to every call.
PSQL=$(command -v psql)
case $(readlink -f "$PSQL") in '' | */pg_wrapper) for binary in /usr/lib/postgresql/*/bin/psql; do if [ -x "$binary" ]; then PSQL=$binary; fi; done ;; esac
# Disable globbing, because an entry can be named `*`.
set -f

serves_single_node() { [ -n "$COLOCATED_NODE" ]; }
list_contains() { case " $1 " in *" $2 "*) return 0 ;; *) return 1 ;; esac; }
join_lines() { tr '\n' ' '; }
die() { echo "$1" | join_lines >&2; exit 1; }
