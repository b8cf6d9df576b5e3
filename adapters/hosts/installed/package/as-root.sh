# Runs installation commands as root until one fails, and flushes the file systems if all succeed. Each argument
# is one shell-quoted command, which `eval` splits into words. Called by `installAsRoot`.
for command; do eval "as_root $command" || exit; done
sync
