# yaml-language-server: $schema=./rollgate.schema.json
#
# Convert a standalone etcd node to a three-member cluster, keeping its data.
#   rollgate form plan   -f single-node.yaml -f formation.yaml    dry run
#   rollgate form run    -f single-node.yaml -f formation.yaml --wait
#   rollgate form status -f single-node.yaml -f formation.yaml    show progress
# To run one stage at a time, use this order: rollgate form init, serve, expand, transfer-leader, remove-member.
apiVersion: rollgate/v1
kind: ClusterFormation
metadata:
  name: registry-of-three
spec:
  # metadata.name of the Cluster document (single-node.yaml), which must declare all current and future members.
  cluster: registry
  # The standalone node, which becomes the first member.
  seed: etcd-1
  # Version for all members. Its minor version must match the one that wrote the existing data. Upgrade afterward.
  version: '3.5.35'

  # Nodes to add in the expand stage, in order. Each joins as a learner with an empty data directory and is
  # promoted to a voting member once it has caught up.
  expand: [etcd-2, etcd-3]
  # Maximum lag, in Raft entries, at which a learner is promoted.
  learnerLag: 100

  # Node that becomes the leader in the transfer-leader stage. If omitted, leadership is not transferred.
  leader: etcd-2

  # Nodes to remove in the remove-member stage, such as the original standalone node.
  # remove: [etcd-1]

  # Require approval before stopping the standalone node. etcd is unavailable from then until the serve stage finishes.
  approvals:
    before: [init/etcd-1]
    expireAfter: 4h

  # If a stage fails permanently, wait for an operator. Until the data directories are swapped at the end of init,
  # `rollgate form rollback` restores the standalone node.
  onFailure: wait

  # The write probe starts once the new cluster accepts requests.
  probe:
    writers: 4
    interval: 20ms
