# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrade from PostgreSQL 17.5 to 18 in one run: first a rolling upgrade of the cluster orders to
# 17.10, then a major upgrade to the cluster orders-18.
#   rollgate plan  cluster.yaml destination.yaml upgrade.yaml migration.yaml pipeline.yaml
#   rollgate start cluster.yaml destination.yaml upgrade.yaml migration.yaml pipeline.yaml
apiVersion: rollgate/v1
kind: Pipeline
metadata:
  name: orders-by-way-of-17.10
spec:
  # The metadata.name of the cluster that the first stage upgrades.
  cluster: orders
  # The metadata.name of each RollingUpgrade or MajorUpgrade document, in execution order. Stages after
  # a major upgrade apply to its target cluster.
  stages: [orders-17.10, orders-to-18]
  # If the major upgrade fails and is rolled back, also roll back the preceding minor upgrade.
  # A finalized major upgrade and the stages before it cannot be rolled back.
  onFailure: rollback
