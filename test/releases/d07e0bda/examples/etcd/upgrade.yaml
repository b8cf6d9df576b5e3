# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrade every member to 3.6.16, followers first and the leader last. etcd cannot skip a minor version.
#   rollgate plan  cluster.yaml upgrade.yaml     dry run
#   rollgate start cluster.yaml upgrade.yaml --wait
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: registry-3.6.16
spec:
  # metadata.name of the Cluster document.
  cluster: registry
  to: '3.6.16'

  # etcd raises the cluster version automatically within seconds after the last member is upgraded.
  # The approval and the burn-in period therefore come before the last member is upgraded.
  switch:
    # Require approval. After this step, a rollback requires etcd's downgrade procedure.
    approval: true
    # How long the upgraded members must stay healthy before the last member is upgraded.
    burnIn: 10m

  # Additional steps that require approval. An expired approval request counts as a rejection.
  approvals:
    before: []
    expireAfter: 4h

  # wait: if a step fails permanently, wait for an operator to retry, skip, roll back or abort.
  # rollback: roll back to the previous version immediately.
  onFailure: wait

  # The remaining settings are optional.
  timeouts:
    rejoin: 5m
  # How long each member must stay healthy after rejoining before the next member is upgraded.
  soak: 1m

  # The probe writes throughout the run. At the end, rollgate checks that no acknowledged write was lost.
  probe:
    writers: 4
    interval: 20ms
