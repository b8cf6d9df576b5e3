# yaml-language-server: $schema=./rollgate.schema.json
#
# Upgrade from PostgreSQL 14 to 18 by seeding the target from a physical standby. rollgate creates the
# target cluster on hosts that have both versions installed and an empty data directory.
# To generate a file like this one, run `rollgate discover ADDRESS --major 18 --target-hosts HOSTS`.
#   rollgate plan major-standby.yaml
#   rollgate upgrade major-standby.yaml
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
  # The target is a physical copy, so the user, password and database must match the source.
  settings:
    user: postgres
    password: env:PGPASSWORD
    database: orders
    # The role that the target nodes use to stream from the source, and later from the target primary.
    # With Patroni, the credentials in Patroni's configuration are used instead.
    replication:
      user: replicator
      password: env:REPLICATOR_PASSWORD
  # Specify the new version's service and package. The service must be stopped, and the data
  # directory must be empty or absent.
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
kind: MajorUpgrade
metadata:
  name: orders-to-18
spec:
  source: orders
  destination: orders-18
  copy:
    from: standby
    # Maximum transfer rate per second for each of the two concurrent base backups.
    maxRate: 200MiB
  timeouts:
    # How long to wait for logical replication or a new replica to catch up.
    gate: 2h
