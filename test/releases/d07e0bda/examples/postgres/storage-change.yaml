# yaml-language-server: $schema=./rollgate.schema.json
#
# Moves each node to another disk and enables data checksums. The old directories are removed
# when an operator approves the finalize step.
#   rollgate plan  cluster.yaml storage-change.yaml
#   rollgate start cluster.yaml storage-change.yaml --wait
apiVersion: rollgate/v1
kind: StorageChange
metadata:
  name: orders-on-fast-disks
spec:
  cluster: orders
  to:
    directory: /srv/fast/{node}
    checksums: true
  feedFor: 10m
  approvals:
    expireAfter: 7d
