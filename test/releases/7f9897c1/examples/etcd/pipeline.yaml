# yaml-language-server: $schema=./rollgate.schema.json
#
# etcd goes by one minor version at a time: what is to come from 3.5 to 3.7 goes by way of 3.6, as one run.
#   rollgate plan  -f cluster.yaml -f pipeline.yaml     reads only, and prints what each stage would do
#   rollgate start -f cluster.yaml -f pipeline.yaml --wait
apiVersion: rollgate/v1
kind: Pipeline
metadata:
  name: registry-3.7.3
spec:
  # metadata.name of the Cluster document.
  cluster: registry
  # metadata.name of RollingUpgrade documents of this cluster, in the order in which they run.
  stages: [by-way-of-3.6, to-3.7]
  # stay: when a stage does not complete, the cluster stays where the stages before have brought it.
  # rollback: those are rolled back as well, newest first.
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
