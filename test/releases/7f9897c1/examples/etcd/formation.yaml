# yaml-language-server: $schema=./rollgate.schema.json
#
# Make a cluster of three from a standalone etcd that has data in it.
#   rollgate form plan   -f single-node.yaml -f formation.yaml    reads only, and prints what would be done
#   rollgate form run    -f single-node.yaml -f formation.yaml --wait
#   rollgate form status -f single-node.yaml -f formation.yaml    where it stands, at any time
# or stage by stage, in this order: rollgate form init, serve, expand, transfer-leader, remove-member.
apiVersion: rollgate/v1
kind: ClusterFormation
metadata:
  name: registry-of-three
spec:
  # metadata.name of the Cluster document (single-node.yaml). It declares every member, also those that are still to join.
  cluster: registry
  # The node whose data directory holds the standalone.
  seed: etcd-1
  # What every member runs; of the series that the standalone's data was written by. Upgrade afterwards.
  version: '3.5.35'

  # expand: who joins, one after the other, in this order: as a learner, on an empty data directory, with a vote once
  # it has caught up.
  expand: [etcd-2, etcd-3]
  # A learner gets its vote when it is at most this many entries behind.
  learnerLag: 100

  # transfer-leader: who is to lead afterwards. Without this line: whoever does.
  leader: etcd-2

  # remove-member: who is taken out at the end, e.g. the machine on which the standalone ran.
  # remove: [etcd-1]

  # A human is asked before the standalone is stopped: from then until it serves as a cluster of one, clients wait.
  approvals:
    before: [init/etcd-1]
    expireAfter: 4h

  # wait: a stage that fails for good waits for an operator. Until the seed has taken the standalone's place,
  # `rollgate form rollback` makes it an ordinary standalone again.
  onFailure: wait

  # The write ledger, once the cluster serves.
  probe:
    writers: 4
    interval: 20ms
