# yaml-language-server: $schema=./rollgate.schema.json
#
# A cluster with terabytes goes from 14 to 18. rollgate makes the new cluster itself, on machines that have both versions
# installed and no data. `rollgate discover --major 18 --to …` writes such a file.
#   rollgate plan  -f major-standby.yaml
#   rollgate start -f major-standby.yaml
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: postgres
  settings:
    user: postgres
    password: env:PGPASSWORD
    database: orders
  nodes:
    - id: db-1
      address: 10.0.0.1:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: postgresql@14-main }
        package: { kind: apt, name: postgresql-14 }
        dataDir: /var/lib/postgresql/14/main
        user: postgres
    - id: db-2
      address: 10.0.0.2:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.2 }
        service: { kind: systemd, unit: postgresql@14-main }
        package: { kind: apt, name: postgresql-14 }
        dataDir: /var/lib/postgresql/14/main
        user: postgres
---
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders-18
spec:
  system: postgres
  # It will be a copy: role, password and database are those of orders.
  settings:
    user: postgres
    password: env:PGPASSWORD
    database: orders
    # Whom its machines log in as for replication, on orders and later on each other. Under Patroni its own files say that.
    replication:
      user: replicator
      password: env:REPLICATOR_PASSWORD
  # Service and package are those of the new version. The service is stopped, and the data directory empty or absent.
  nodes:
    - id: db-4
      address: 10.0.1.4:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.4 }
        service: { kind: systemd, unit: postgresql@18-main }
        package: { kind: apt, name: postgresql-18 }
        dataDir: /var/lib/postgresql/18/main
        user: postgres
    - id: db-5
      address: 10.0.1.5:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.5 }
        service: { kind: systemd, unit: postgresql@18-main }
        package: { kind: apt, name: postgresql-18 }
        dataDir: /var/lib/postgresql/18/main
        user: postgres
---
apiVersion: rollgate/v1
kind: StorageMigration
metadata:
  name: orders-to-18
spec:
  source: orders
  destination: orders-18
  copy:
    from: standby
    # Two machines copy at once, each at this rate at most.
    maxRate: 200MiB
  timeouts:
    # How long a stream or a new replica may take to catch up.
    gate: 2h
