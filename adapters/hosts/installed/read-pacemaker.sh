# Prints Pacemaker's XML configuration for pacemaker.ts, which requires root or membership in the group
# haclient. Exits with 44 if Pacemaker is not running.
systemctl is-active -q pacemaker 2>/dev/null || systemctl is-active -q pacemaker_remote 2>/dev/null || exit 44
cibadmin --query --scope configuration
