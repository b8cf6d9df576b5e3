# Resolves the host names in the arguments on the HAProxy host, and prints `NAME IP` lines for router.ts. The
# router needs the addresses to match HAProxy's servers to nodes.
for name; do getent ahosts "$name" | awk -v name="$name" '{ print name, $1 }' | sort -u; done
