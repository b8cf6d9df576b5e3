# `$1` the pinned machine ID, then the pinned MAC addresses. One address must remain, so interfaces may be added and removed.
. ./host-identity.sh
[ "$1" != "$machine_id" ] || for mac; do case "$macs " in *" $mac "*) exit 0 ;; esac; done
echo "unexpected host identity [$machine_id$macs]" >&2
# Close the connection, so that the next attempt resolves the address again.
kill -KILL $$; exit 1
