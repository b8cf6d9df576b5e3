# Prints the configuration of Pacemaker, which root and the group haclient may read. 44: Pacemaker does not run.
systemctl is-active -q pacemaker 2>/dev/null || systemctl is-active -q pacemaker_remote 2>/dev/null || exit 44
cibadmin --query --scope configuration
