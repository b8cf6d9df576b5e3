# Verifies that this is the host on which the run started. identity.ts prepends this check to every script.
# Arguments: the recorded machine ID, then the recorded MAC addresses. One matching address is enough, so
# that interfaces can be added and removed. host-identity.sh sets `$machine_id` and `$macs`.
. ./host-identity.sh
expected_machine_id=$1; shift
has_any_mac() { for expected_mac; do case "$macs " in *" $expected_mac "*) return 0 ;; esac; done; return 1; }
if [ "$machine_id" = "$expected_machine_id" ] && has_any_mac "$@"; then exit 0; fi
echo "unexpected host identity [$machine_id$macs]" >&2
# Close the connection, so that the next attempt resolves the address again.
kill -KILL $$; exit 1
