apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: postgres
  settings:
    user: rollgate
    password: file:/run/secrets/orders-rollgate
    database: orders
    tls:
      ca: /etc/rollgate/orders-ca.pem
  nodes:
    - id: pg-1
      address: db.internal:5431
      host:
        kind: local
        directory: /srv/orders/pg-1
        runAs: postgres
    - id: pg-2
      address: db.internal:5432
      host:
        kind: local
        directory: /srv/orders/pg-2
        runAs: postgres
    - id: pg-3
      address: db.internal:5433
      host:
        kind: local
        directory: /srv/orders/pg-3
        dataDir: /var/lib/postgresql/orders-3
        runAs: postgres
  artifacts:
    '17.5':
      path: /opt/postgresql/17.5
      sha256: 0d5f3c1b9e7a48620f1d2c3b4a5968778695a4b3c2d1e0ff00112233445566aa
    '17.10':
      path: /opt/postgresql/17.10
      sha256: 7b1e9d8c6f5a4b3c2d1e0f99887766554433221100ffeeddccbbaa9988776655
  routing:
    kind: none
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: orders-17.10
spec:
  cluster: orders
  to: '17.10'
  strategy: in-place
  accept: []
  approvals:
    before: [start, switchover]
    expireAfter: 4h
  onFailure: wait
  timeouts:
    gate: 10m
    drain: 30s
    stop: 60s
    start: 2m
    rejoin: 5m
    switchover: 30s
  poll: 100ms
  soak: 1m
  maxLag: 16MiB
  maxObservationAge: 5s
  probe:
    enabled: true
    writers: 4
    interval: 20ms
    timeout: 5s
