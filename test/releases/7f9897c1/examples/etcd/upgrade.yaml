# yaml-language-server: $schema=./rollgate.schema.json
#
# Bring every member to 3.6.16: followers first, the leader last. etcd goes by one minor version at a time.
#   rollgate plan  -f cluster.yaml -f upgrade.yaml     reads only, and prints what would be done
#   rollgate start -f cluster.yaml -f upgrade.yaml --wait
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: registry-3.6.16
spec:
  # metadata.name of the Cluster document.
  cluster: registry
  to: '3.6.16'

  # The members agree on a cluster version, and etcd raises it by itself within seconds once the last one has changed.
  # So what is asked for comes before the last member: until then the cluster behaves as it did.
  switch:
    # A human is asked. Afterwards the rollback is etcd's downgrade, one minor version, member by member.
    approval: true
    # How long the others must hold on the new version before that.
    burnIn: 10m

  # Further steps that wait for an approval. One that has not come in time is a rejection.
  approvals:
    before: []
    expireAfter: 4h

  # wait: a step that fails for good waits for an operator (retry, skip, rollback or abort).
  # rollback: it goes back to the former version at once.
  onFailure: wait

  # Nothing here has to be written; these are the values one looks at first.
  timeouts:
    rejoin: 5m
  # How long each member must hold after it has rejoined, before the next one is touched.
  soak: 1m

  # The write ledger: clients that write throughout the run, and are read back at its end.
  probe:
    writers: 4
    interval: 20ms
