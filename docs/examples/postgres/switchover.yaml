# yaml-language-server: $schema=./rollgate.schema.json
#
# Makes pg-2 the primary on Sunday morning.
#   rollgate plan  -f cluster.yaml -f switchover.yaml
#   rollgate start -f cluster.yaml -f switchover.yaml --wait
apiVersion: rollgate/v1
kind: Switchover
metadata:
  name: to-pg-2
spec:
  cluster: orders
  to: pg-2
  windows:
    - { days: [sun], from: '02:00', to: '05:00', timezone: Europe/Berlin }
