# yaml-language-server: $schema=./rollgate.schema.json
#
# Restarts the nodes that have pending settings on Sunday morning, and returns the primary to its node.
#   rollgate plan  cluster.yaml maintenance.yaml
#   rollgate start cluster.yaml maintenance.yaml --wait
apiVersion: rollgate/v1
kind: Maintenance
metadata:
  name: apply-settings
spec:
  cluster: orders
  # To run a task from the cluster file on every node, use `task: NAME` instead.
  ifPending: true
  switchBack: true
  windows:
    - { days: [sun], from: '02:00', to: '05:00', timezone: Europe/Berlin }
