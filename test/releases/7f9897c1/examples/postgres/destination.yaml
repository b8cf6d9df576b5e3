# yaml-language-server: $schema=./rollgate.schema.json
#
# B of a storage migration: initialised by you with the new version, empty, running, its replicas streaming.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders-18
spec:
  system: postgres
  settings:
    user: rollgate
    password: env:ORDERS_18_ROLLGATE_PASSWORD
    # The database of this name must be there, and empty.
    database: orders

  # Nodes of B have names, addresses and storage of their own.
  nodes:
    - id: pg18-1
      address: 10.0.1.1:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.1 }
        service: { kind: systemd, unit: postgresql@18-main }
        package: { kind: apt, name: postgresql-18 }
        dataDir: /var/lib/postgresql/18/main
        user: postgres
    - id: pg18-2
      address: 10.0.1.2:5432
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.2 }
        service: { kind: systemd, unit: postgresql@18-main }
        package: { kind: apt, name: postgresql-18 }
        dataDir: /var/lib/postgresql/18/main
        user: postgres

  # Clients must find B once A refuses their log-in: through a name or a pooler that you move, or by trying the hosts of
  # both themselves. libpq alone tries no further host after a refused log-in.
  routing:
    kind: none
