# Prints the service of systemd that the process `$1` is in, or nothing.
unit_of() { sed -n 's/^[^:]*:[^:]*:.*\/\([^/]*\.service\).*/\1/p' "/proc/$1/cgroup" 2>/dev/null | tail -n 1; }
