# yaml-language-server: $schema=./rollgate.schema.json
#
# From 17.5 to 18 as one run: the cluster orders is rolled to 17.10, then migrated to orders-18.
#   rollgate plan  -f cluster.yaml -f destination.yaml -f upgrade.yaml -f migration.yaml -f pipeline.yaml
#   rollgate start -f cluster.yaml -f destination.yaml -f upgrade.yaml -f migration.yaml -f pipeline.yaml
apiVersion: rollgate/v1
kind: Pipeline
metadata:
  name: orders-by-way-of-17.10
spec:
  # metadata.name of the Cluster document where it begins.
  cluster: orders
  # metadata.name of RollingUpgrade and StorageMigration documents, in the order in which they run. What comes after a
  # migration is of its destination.
  stages: [orders-17.10, orders-to-18]
  # rollback: when the migration does not complete and has gone back, the upgrade before it is rolled back as well. An
  # accepted migration cannot be: there the rollback ends.
  onFailure: rollback
