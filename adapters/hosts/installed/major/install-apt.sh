# Installs a new major version with apt, for packages.ts. Each argument is a shell-quoted root command. The first
# one runs last, even after a failure.
clean_up=$1; shift
# An unreachable repository is an error only if the installation needs it.
as_root apt-get update
code=0
for command; do
  eval "as_root $command" && continue
  # apt prints this advice if an earlier installation was interrupted.
  grep -q 'dpkg --configure -a' "$INSTALL_LOG" && as_root dpkg --configure -a --force-confold && eval "as_root $command" && continue
  code=1; break
done
eval "as_root $clean_up" && sync && exit "$code"
