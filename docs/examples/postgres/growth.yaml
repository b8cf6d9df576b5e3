# yaml-language-server: $schema=./rollgate.schema.json
#
# pg-1 runs alone; the cluster file has pg-2 and pg-3 already, whose data directories are empty.
#   rollgate plan  -f cluster.yaml -f growth.yaml
#   rollgate start -f cluster.yaml -f growth.yaml --wait
apiVersion: rollgate/v1
kind: ClusterGrowth
metadata:
  name: orders-of-three
spec:
  cluster: orders
  add: [pg-2, pg-3]
  # Commits wait for one replica as soon as there are two.
  synchronous: true
  # The copies leave the primary's disk to its clients.
  maxRate: 100MiB
  # Restart every node at the end, not only the new ones. This takes a switchover and a switchback.
  restart: true
  approvals:
    before: [switchover]
