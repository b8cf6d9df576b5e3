# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrades every node to 17.10, starting with the replicas.
#   rollgate plan  cluster.yaml upgrade.yaml     (dry run)
#   rollgate start cluster.yaml upgrade.yaml --wait
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: orders-17.10
spec:
  # The metadata.name of the Cluster document.
  cluster: orders
  to: '17.10'

  # Require approval before the switchover. An expired request counts as a rejection.
  approvals:
    before: [switchover]
    expireAfter: 4h

  # What to do when a step fails after its automatic retries:
  # - wait: wait for an operator to retry, skip, roll back or abort.
  # - rollback: roll back to the previous version immediately.
  onFailure: wait

  # The remaining settings are optional.
  timeouts:
    drain: 30s
    rejoin: 5m
    switchover: 30s
  # How long an upgraded node must stay healthy before the next node is upgraded.
  soak: 1m
  # The maximum replication lag at which a replica counts as in sync.
  maxLag: 16MiB

  # The probe writes throughout the run. At the end, rollgate checks that no acknowledged write was lost.
  probe:
    writers: 4
    interval: 20ms
