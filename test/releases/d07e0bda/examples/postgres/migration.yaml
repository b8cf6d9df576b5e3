# yaml-language-server: $schema=./rollgate.schema.json
#
# Copy the database from the cluster orders to orders-18, then cut over. You can roll back until you
# finalize the upgrade. This row copy changes type OIDs. To preserve them, see major-standby.yaml.
#   rollgate plan cluster.yaml destination.yaml migration.yaml
#   rollgate upgrade cluster.yaml destination.yaml migration.yaml
apiVersion: rollgate/v1
kind: MajorUpgrade
metadata:
  name: orders-to-18
spec:
  # The names of the source and target clusters.
  source: orders
  destination: orders-18

  # The number of parallel copy sessions, and of parallel validation sessions per cluster.
  copy:
    streams: 3
  validation:
    streams: 2

  cutover:
    # Require approval before the cutover.
    approval: true
    # Cancel an attempt to take validation snapshots or fence the source if it pauses writes for longer.
    maxWritePause: 1s
    # The daily maintenance window for the cutover, in UTC.
    window:
      from: '02:00'
      to: '04:30'

  observe:
    # How long to monitor the target after the cutover before the upgrade can be finalized.
    for: 1h
    # Commits on the target wait for the source, so acknowledged writes survive the loss of the target.
    synchronousReverse: true
    # Require approval before the irreversible finalize step.
    approveFinalize: true

  onFailure: wait
