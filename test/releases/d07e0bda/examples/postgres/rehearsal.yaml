# yaml-language-server: $schema=./rollgate.schema.json
#
# Tests the upgrade to version 18 on host db-test with the statements in a server log, and keeps the copy for a day.
#   rollgate plan  cluster.yaml rehearsal.yaml
#   rollgate start cluster.yaml rehearsal.yaml --wait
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
