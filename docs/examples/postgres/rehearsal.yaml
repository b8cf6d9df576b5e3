# yaml-language-server: $schema=./rollgate.schema.json
#
#   rollgate plan  -f cluster.yaml -f switchover.yaml
#   rollgate start -f cluster.yaml -f switchover.yaml --wait
apiVersion: rollgate/v1
kind: Rehearsal
metadata:
  name: rehearse-18
spec:
  cluster: orders
  to: '18'
  copy:
    host: db-test
    keepFor: 24h
  workload:
    log: [/var/tmp/postgresql.log]
