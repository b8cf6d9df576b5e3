# yaml-language-server: $schema=./rollgate.schema.json
#
# Copy the live cluster orders to orders-18 and let that one take the writes; until it is accepted, a rollback takes
# everything back.
#   rollgate plan  -f cluster.yaml -f destination.yaml -f migration.yaml
#   rollgate start -f cluster.yaml -f destination.yaml -f migration.yaml
apiVersion: rollgate/v1
kind: StorageMigration
metadata:
  name: orders-to-18
spec:
  # A, which is live, and B.
  source: orders
  destination: orders-18

  # How many ranges are copied, and how many of each side are compared, at once.
  copy:
    streams: 3
  validation:
    streams: 2

  cutover:
    # A human is asked before B takes the writes.
    approval: true
    # Writers wait no longer than this at a cut or at the cutover: otherwise it is given up and tried again.
    maxWritePause: 1s
    # The hours in which it may happen, UTC.
    window:
      from: '02:00'
      to: '04:30'

  observe:
    # How long B takes the writes, with A kept current, before anybody is asked to accept.
    for: 1h
    # B confirms a write when A has it too: a cut-back loses nothing even if B is lost for good.
    synchronousReverse: true
    acceptance: true

  onFailure: wait
