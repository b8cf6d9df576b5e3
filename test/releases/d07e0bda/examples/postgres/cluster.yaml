# yaml-language-server: $schema=./rollgate.schema.json
#
# Describes a cluster and how to connect to it. For editor completion and validation, generate the schema:
#   rollgate schema > rollgate.schema.json
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: postgres
  settings:
    user: rollgate
    # A reference to the password. Set this environment variable on the workers.
    password: env:ORDERS_ROLLGATE_PASSWORD
    database: orders
    connectTimeout: 2s
    # tls:
    #   ca: /etc/rollgate/orders-ca.pem

  # List all nodes, including the primary, which rollgate detects automatically.
  # `rollgate discover` generates this list from a running cluster.
  nodes:
    - id: pg-1
      address: 10.0.0.1:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: postgresql@17-main }
        package: { kind: apt, name: postgresql-17 }
        dataDir: /var/lib/postgresql/17/main
        user: postgres
    - id: pg-2
      address: 10.0.0.2:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.2 }
        service: { kind: systemd, unit: postgresql@17-main }
        package: { kind: apt, name: postgresql-17 }
        dataDir: /var/lib/postgresql/17/main
        user: postgres
    - id: pg-3
      address: 10.0.0.3:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.3 }
        service: { kind: systemd, unit: postgresql@17-main }
        package: { kind: apt, name: postgresql-17 }
        dataDir: /var/lib/postgresql/17/main
        user: postgres

  # The packages to install for each version.
  # For a version that is not listed, rollgate uses the packages in the hosts' repositories.
  artifacts:
    '17.5': { packages: { postgresql-17: '17.5-1.pgdg12+1' } }
    '17.10': { packages: { postgresql-17: '17.10-1.pgdg12+1' } }

  # Clients locate the primary with a multi-host connection string and target_session_attrs=read-write.
  routing:
    kind: none
