#!/usr/bin/env bash
# rollgate adapter for a custom service.
#
# rollgate runs `adapter.sh VERB` once per request. The adapter reads the request from the ROLLGATE_* environment
# variables and prints a JSON response. Run `rollgate schema adapter` to see the request and response format of each
# verb.
#
# This template runs unmodified against a mock replicated service. Replace the parts marked YOURS with calls to your
# service's admin tool, then check the adapter against a test cluster: rollgate adapter test -f cluster.yaml
#
# A nonzero exit code means that the outcome is unknown. If a request is guaranteed to have no effect, refuse it:
#   echo '{"refused":"the disk is full"}'
set -euo pipefail
verb=${!#}

# YOURS: this mock service stores its log in a file. Replace it with calls to your admin tool, for example:
#   yourctl --at "$ROLLGATE_ADDRESS" status
log=${TMPDIR:-/tmp}/made-up-service.log
touch "$log"
entries() { # Replay the log and print the entries whose key starts with $1, as JSON.
  awk -v prefix="$1" '
    $1 == "put" { value[$2] = $3 }
    $1 == "erase" { for (key in value) if (index(key, $2) == 1) delete value[key] }
    END {
      for (key in value) if (index(key, prefix) == 1) { printf "%s[\"%s\",\"%s\"]", comma, key, value[key]; comma = "," }
    }' "$log"
}

primaries() { # Print the primary of each epoch. Every node of the mock service shares one log.
  head -n 1 <<<"$ROLLGATE_NODES"
  sed -n 's/^primary //p' "$log" | grep -Fx -- "$ROLLGATE_NODES" || true
}

case $verb in
  describe)
    # YOURS: set "system" to the name of your service. Set "acknowledges" to "primary" if replication is asynchronous.
    # Implement and list "attach" if replicas do not find the primary automatically after a restart or a switchover.
    cat <<'JSON'
{ "protocol": 1, "system": "made-up", "acknowledges": "quorum",
  "verbs": ["observe", "write", "read", "erase", "transfer"] }
JSON
    ;;
  observe)
    # Query the node at $ROLLGATE_ADDRESS for its current state. Fail if the node does not respond. YOURS:
    #   cluster  a unique cluster ID, the same on every node
    #   version  the version that the node is running
    #   role     primary or replica; none if the node has no known primary
    #   follows  the ID of the primary, as reported by this node
    #   epoch    a number that increases whenever the primary changes (Raft term)
    #   applied  the index of the last log entry that this node applied
    #   voters   the IDs of all voting members
    # Also add "pid", the process ID of the node. rollgate uses it to verify that it stops the right process.
    primary=$(primaries | tail -n 1)
    if [ "$ROLLGATE_NODE" = "$primary" ]; then role=primary; else role=replica; fi
    voters=$(sed 's/.*/"&"/' <<<"$ROLLGATE_NODES" | paste -sd, -)
    cat <<JSON
{ "cluster": "made-up-1", "version": "1.0.0", "role": "$role", "follows": "$primary", "epoch": $(primaries | wc -l),
  "applied": $(wc -l <"$log"), "serving": true, "voters": [$voters] }
JSON
    ;;
  write) # Each line of $ROLLGATE_ENTRIES is "KEY VALUE". Respond after the service acknowledges the write.
    sed 's/^/put /' <<<"$ROLLGATE_ENTRIES" >>"$log"
    echo '{"acknowledged":true}'
    ;;
  read) # Return the node's local data if $ROLLGATE_STALE is true. Otherwise, perform a linearizable read.
    echo "{\"entries\":[$(entries "$ROLLGATE_PREFIX")]}"
    ;;
  erase)
    echo "erase $ROLLGATE_PREFIX" >>"$log"
    echo '{}'
    ;;
  transfer) # Make $ROLLGATE_TO the primary after it has every acknowledged write. Do nothing if it already is.
    # YOURS: the switchover command of your service
    [ "$(primaries | tail -n 1)" = "$ROLLGATE_TO" ] || echo "primary $ROLLGATE_TO" >>"$log"
    echo '{}'
    ;;
  *)
    echo "unknown verb $verb" >&2
    exit 2
    ;;
esac
