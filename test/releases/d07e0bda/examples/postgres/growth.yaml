# yaml-language-server: $schema=./rollgate.schema.json
#
# Adds two replicas to the standalone server pg-1. The cluster file already lists pg-2 and pg-3,
# and their data directories are empty.
#   rollgate plan  cluster.yaml growth.yaml
#   rollgate start cluster.yaml growth.yaml --wait
apiVersion: rollgate/v1
kind: ClusterGrowth
metadata:
  name: orders-of-three
spec:
  cluster: orders
  add: [pg-2, pg-3]
  # Enable synchronous replication (ANY 1) once two replicas are streaming.
  synchronous: true
  # Limit each base backup to this rate per second to reduce the load on the primary.
  maxRate: 100MiB
  # Restart every node at the end, not only the new ones. This requires a switchover and a switchback.
  restart: true
  approvals:
    before: [switchover]
