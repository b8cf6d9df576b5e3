# yaml-language-server: $schema=./rollgate.schema.json
#
# An expand-and-contract upgrade for a system whose feature level is changed by a command. The pipeline installs a release
# that supports both feature levels, switches to the new level, and installs a release that supports only the new level.
#   rollgate plan  cluster.yaml version-switch.yaml     (dry run: prints the plan for each stage)
#   rollgate start cluster.yaml version-switch.yaml --wait
# To run only the version switch, add --switch ledger-level-2, or put the VersionSwitch document in its own file.
apiVersion: rollgate/v1
kind: VersionSwitch
metadata:
  name: ledger-level-2
spec:
  # metadata.name of the Cluster document.
  cluster: ledger
  # Target feature level, in quotes. A level below the active level requires a system that supports lowering it.
  to: '2'
  # Wait for an approval before the feature level changes.
  approval: true
  # How long every node must stay healthy before the feature level changes.
  burnIn: 10m
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: ledger-understands-both
spec:
  cluster: ledger
  to: '2.0.0'
  onFailure: rollback
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: ledger-without-the-old
spec:
  cluster: ledger
  to: '3.0.0'
  onFailure: rollback
---
apiVersion: rollgate/v1
kind: Pipeline
metadata:
  name: ledger-3
spec:
  cluster: ledger
  stages: [ledger-understands-both, ledger-level-2, ledger-without-the-old]
  # If a stage does not complete, also roll back the earlier stages in reverse order.
  onFailure: rollback
