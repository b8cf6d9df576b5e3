# Defines `unit_of PID`, which prints the systemd service of a process, if any, based on its cgroup.
unit_of() { sed -n 's/^[^:]*:[^:]*:.*\/\([^/]*\.service\).*/\1/p' "/proc/$1/cgroup" 2>/dev/null | tail -n 1; }
