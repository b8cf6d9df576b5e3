# yaml-language-server: $schema=./rollgate.schema.json
#
# The target cluster of a major upgrade. Initialize it with the new PostgreSQL version, start it,
# and set up its replicas before you run the upgrade.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders-18
spec:
  system: postgres
  settings:
    user: rollgate
    password: env:ORDERS_18_ROLLGATE_PASSWORD
    # This database must exist and be empty.
    database: orders

  # Target nodes must not share IDs, addresses or storage with the source nodes.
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

  # After the cutover, the source rejects logins. Redirect clients with a DNS name or a proxy, or have
  # the application try both clusters. libpq does not try the next host after a rejected login.
  routing:
    kind: none
