# yaml-language-server: $schema=./rollgate.schema.json
#
# Expand and contract: a release that understands the former behaviour and the new one, the switch by one committed entry,
# and a release that understands the new one alone. For systems whose feature level a command changes.
#   rollgate plan  -f cluster.yaml -f version-switch.yaml     reads only, and prints what each stage would do
#   rollgate start -f cluster.yaml -f version-switch.yaml --wait
# The switch alone: the same with --switch ledger-level-2, or a file with this document only.
apiVersion: rollgate/v1
kind: VersionSwitch
metadata:
  name: ledger-level-2
spec:
  # metadata.name of the Cluster document.
  cluster: ledger
  # The feature level, in quotes. One below the active one is reached by the way down, where the system has one.
  to: '2'
  # Wait for an approval before the feature level changes.
  approval: true
  # How long every node must hold before that.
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
  # rollback: when a stage does not complete, the ones before it are undone as well, newest first.
  onFailure: rollback
