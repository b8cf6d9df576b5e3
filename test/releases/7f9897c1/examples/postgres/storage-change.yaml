# yaml-language-server: $schema=./rollgate.schema.json
#
# Each node moves to another disk, and gets checksums. The old directories go when somebody approves accept.
#   rollgate plan  -f cluster.yaml -f storage-change.yaml
#   rollgate start -f cluster.yaml -f storage-change.yaml --wait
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
