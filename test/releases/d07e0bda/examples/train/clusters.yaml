apiVersion: rollgate/v1
kind: Cluster
metadata: { name: staging, labels: {"team":"payments","env":"staging","tier":"1","product":"staging"} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "staging-1:5432", host: { kind: local, directory: /srv/staging/pg-1 } }
    - { id: pg-2, address: "staging-2:5432", host: { kind: local, directory: /srv/staging/pg-2 } }
---
apiVersion: rollgate/v1
kind: Cluster
metadata: { name: orders, labels: {"team":"payments","env":"production","tier":"1","product":"orders"} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "orders-1:5432", host: { kind: local, directory: /srv/orders/pg-1 } }
    - { id: pg-2, address: "orders-2:5432", host: { kind: local, directory: /srv/orders/pg-2 } }
---
apiVersion: rollgate/v1
kind: Cluster
metadata: { name: billing, labels: {"team":"payments","env":"production","tier":"1","product":"billing"} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "billing-1:5432", host: { kind: local, directory: /srv/billing/pg-1 } }
    - { id: pg-2, address: "billing-2:5432", host: { kind: local, directory: /srv/billing/pg-2 } }
---
apiVersion: rollgate/v1
kind: Cluster
metadata: { name: users, labels: {"team":"payments","env":"production","tier":"1","product":"users"} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "users-1:5432", host: { kind: local, directory: /srv/users/pg-1 } }
    - { id: pg-2, address: "users-2:5432", host: { kind: local, directory: /srv/users/pg-2 } }
---
apiVersion: rollgate/v1
kind: Cluster
metadata: { name: search, labels: {"team":"payments","env":"production","tier":"3","product":"search"} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "search-1:5432", host: { kind: local, directory: /srv/search/pg-1 } }
    - { id: pg-2, address: "search-2:5432", host: { kind: local, directory: /srv/search/pg-2 } }
