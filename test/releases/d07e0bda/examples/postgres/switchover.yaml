# yaml-language-server: $schema=./rollgate.schema.json
#
# Makes pg-2 the primary on Sunday morning.
#   rollgate plan  cluster.yaml switchover.yaml
#   rollgate start cluster.yaml switchover.yaml --wait
apiVersion: rollgate/v1
kind: Switchover
metadata:
  name: to-pg-2
spec:
  cluster: orders
  to: pg-2
  windows:
    - { days: [sun], from: '02:00', to: '05:00', timezone: Europe/Berlin }
