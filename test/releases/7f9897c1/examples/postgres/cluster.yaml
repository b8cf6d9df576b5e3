# yaml-language-server: $schema=./rollgate.schema.json
#
# What the cluster is and how to reach it. For completion and checks in an editor, write the schema once:
#   rollgate schema > rollgate.schema.json
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: postgres
  settings:
    user: rollgate
    # A reference, never the password itself. It is resolved by the worker, so the worker needs the variable.
    password: env:ORDERS_ROLLGATE_PASSWORD
    database: orders
    connectTimeout: 2s
    # tls:
    #   ca: /etc/rollgate/orders-ca.pem

  # Every node, the primary among them: rollgate finds out by itself which one that is. `rollgate discover` writes this part
  # from a running cluster.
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

  # What is installed for each version. Versions stand in quotes: without them 17.10 would be the number 17.1.
  # A version that is not here is taken as the machines offer it.
  artifacts:
    '17.5': { packages: { postgresql-17: '17.5-1.pgdg12+1' } }
    '17.10': { packages: { postgresql-17: '17.10-1.pgdg12+1' } }

  # Clients find the primary themselves, with target_session_attrs=read-write and several hosts.
  routing:
    kind: none
