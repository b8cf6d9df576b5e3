# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrades the cluster to PostgreSQL 18 on its existing hosts, with a short outage. The cutover and
# finalize steps wait for approval.
#   rollgate plan  cluster.yaml in-place.yaml
#   rollgate start cluster.yaml in-place.yaml --wait
apiVersion: rollgate/v1
kind: MajorUpgrade
metadata:
  name: orders-in-place
spec:
  method: pg-upgrade
  cluster: orders
  to: '18'
  cutover:
    maxWritePause: 30s
  approvals:
    expireAfter: 7d
