apiVersion: rollgate/v1
kind: ReleaseTrain
metadata: { name: postgres-17.10 }
spec:
  to: '17.10'
  waves:
    - { clusters: [staging], soak: 24h }
    - { clusters: [orders, billing, users, search] }
