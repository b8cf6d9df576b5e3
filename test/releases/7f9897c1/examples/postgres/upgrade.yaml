# yaml-language-server: $schema=./rollgate.schema.json
#
# Bring every node of the cluster to 17.10, replicas first, the primary last.
#   rollgate plan  -f cluster.yaml -f upgrade.yaml     reads only, and prints what would be done
#   rollgate start -f cluster.yaml -f upgrade.yaml --wait
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: orders-17.10
spec:
  # metadata.name of the Cluster document.
  cluster: orders
  to: '17.10'

  # A human is asked before the primary moves. An approval that has not come in time is a rejection.
  approvals:
    before: [switchover]
    expireAfter: 4h

  # wait: a step that fails for good waits for an operator (retry, skip, rollback or abort).
  # rollback: it goes back to the former version at once.
  onFailure: wait

  # Nothing here has to be written; these are the values one looks at first.
  timeouts:
    drain: 30s
    rejoin: 5m
    switchover: 30s
  # How long each node must hold after it has rejoined, before the next one is touched.
  soak: 1m
  # A replica further behind than this does not count as in sync.
  maxLag: 16MiB

  # The write ledger: clients that write throughout the run, and are read back at its end.
  probe:
    writers: 4
    interval: 20ms
