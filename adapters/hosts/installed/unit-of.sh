# Defines `unit_of PID`, which prints the systemd service of a process, if any, based on its cgroup.
# service-checks.ts uses it to verify that the configured unit runs the server. For example, the cgroup line
# `0::/system.slice/etcd.service` yields `etcd.service`. With cgroup v1, the file has a line for each
# hierarchy, and the last match is used. The output is empty if the process has exited or is not in a service.
unit_of() { sed -n 's/^[^:]*:[^:]*:.*\/\([^/]*\.service\).*/\1/p' "/proc/$1/cgroup" 2>/dev/null | tail -n 1; }
