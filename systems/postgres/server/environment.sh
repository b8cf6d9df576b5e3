# Included by the scripts that run a node's `archive_command` or `restore_command`. The `sed` script turns
# each variable of the postmaster into a quoted `export`.
#
# Runs the shell command $1 with the environment of the server in the current directory. Archive tools read their
# configuration from it.
with_server_environment() (
  # The first substitution escapes single quotes, and the second selects valid variable names. `command` keeps
  # a failed `export` from terminating the shell. The function is a subshell, so the caller is unaffected.
  eval "$(tr '\0' '\n' 2>/dev/null <"/proc/$(sed 1q postmaster.pid)/environ" | sed -n "s/'/'\"'\"'/g; s/^[A-Za-z_][A-Za-z0-9_]*=.*/command export '&'/p")"
  # PostgreSQL lets the operator's command refer to unset variables.
  set +u; eval "$1" >/dev/null
)
