#!/usr/bin/env bash
# Lets rollgate speak with your service.
#
# rollgate runs `adapter.sh VERB` once for each question and reads one JSON object as the answer. What is asked stands
# in the environment, in variables that begin with ROLLGATE_. `rollgate schema adapter` lists the verbs, with what they
# are asked and may answer.
#
# It works as it is, for a made-up service of one node. Replace what is marked with YOURS by calls of your own admin
# command, then try it on a cluster that may be broken: rollgate adapter test -f cluster.yaml
#
# An exit code other than 0 means that nobody knows what has happened. Where nothing was changed for sure, say so:
#   echo '{"refused":"the disk is full"}'
set -euo pipefail
verb=${!#}

# YOURS: this is the made-up service, a log in a file. With an admin command they become calls like
#   yourctl --at "$ROLLGATE_ADDRESS" status
log=${TMPDIR:-/tmp}/made-up-service.log
touch "$log"
entries() { # PREFIX: what is there after every entry was applied, as JSON
  awk -v prefix="$1" '
    $1 == "put" { value[$2] = $3 }
    $1 == "erase" { for (key in value) if (index(key, $2) == 1) delete value[key] }
    END {
      for (key in value) if (index(key, prefix) == 1) { printf "%s[\"%s\",\"%s\"]", comma, key, value[key]; comma = "," }
    }' "$log"
}

case $verb in
  describe)
    # YOURS: its name, and who has a write before it is acknowledged: most nodes ("quorum"), or the "primary" alone.
    # Add "transfer" to the verbs once you can make the node $ROLLGATE_TO the primary.
    cat <<'JSON'
{ "protocol": 1, "system": "made-up", "acknowledges": "quorum", "verbs": ["observe", "write", "read", "erase"] }
JSON
    ;;
  observe)
    # How the node is now, by its own word. If it does not answer, fail: never guess. YOURS:
    #   cluster  an ID that all nodes of this cluster have, and no other cluster
    #   version  of the release that runs
    #   role     primary or replica; none while it sees no primary
    #   epoch    the term, which grows whenever the primary changes
    #   applied  number of the last log entry that this node has applied
    #   voters   every node that has a vote
    # and "pid", its process ID. Without it rollgate cannot be sure which process it would stop.
    cat <<JSON
{ "cluster": "made-up-1", "version": "1.0.0", "role": "primary", "epoch": 1,
  "applied": $(wc -l <"$log"), "serving": true, "voters": ["$ROLLGATE_NODE"] }
JSON
    ;;
  write) # A line for each key and its value. Answer only once the write is acknowledged.
    sed 's/^/put /' <<<"$ROLLGATE_ENTRIES" >>"$log"
    echo '{"acknowledged":true}'
    ;;
  read) # ROLLGATE_STALE is true: what this node itself holds; false: the newest, wherever that is.
    echo "{\"entries\":[$(entries "$ROLLGATE_PREFIX")]}"
    ;;
  erase)
    echo "erase $ROLLGATE_PREFIX" >>"$log"
    echo '{}'
    ;;
  *)
    echo "there is no verb $verb" >&2
    exit 2
    ;;
esac
