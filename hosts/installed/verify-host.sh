# Verifies that this is the host on which the run started. identity.ts prepends this check to every script.
# Arguments: the recorded machine ID, then the recorded MAC addresses. One matching address is enough, so
# that interfaces can be added and removed. host-identity.sh sets `$machine_id` and `$macs`.
. ./host-identity.sh
[ "$1" != "$machine_id" ] || for mac; do case "$macs " in *" $mac "*) exit 0 ;; esac; done
echo "unexpected host identity [$machine_id$macs]" >&2
# Close the connection, so that the next attempt resolves the address again.
kill -KILL $$; exit 1
