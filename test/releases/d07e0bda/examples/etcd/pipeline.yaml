# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrade etcd from 3.5 to 3.7 in one run. etcd cannot skip a minor version, so the first stage upgrades to 3.6.
#   rollgate plan  cluster.yaml pipeline.yaml     dry run of every stage
#   rollgate start cluster.yaml pipeline.yaml --wait
apiVersion: rollgate/v1
kind: Pipeline
metadata:
  name: registry-3.7.3
spec:
  # metadata.name of the Cluster document.
  cluster: registry
  # metadata.name of each RollingUpgrade document to run, in order.
  stages: [by-way-of-3.6, to-3.7]
  # stay: if a stage fails, keep the results of the completed stages.
  # rollback: also roll back the completed stages, in reverse order.
  onFailure: stay
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: by-way-of-3.6
spec:
  cluster: registry
  to: '3.6.16'
  onFailure: rollback
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: to-3.7
spec:
  cluster: registry
  to: '3.7.3'
  onFailure: rollback
