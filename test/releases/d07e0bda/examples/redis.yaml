apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: sessions
spec:
  system: redis
  settings:
    user: rollgate # omit this key if you use requirepass
    password: env:REDIS_PASSWORD
    sentinel:
      name: mymaster
      addresses: [10.0.0.1:26379, 10.0.0.2:26379, 10.0.0.3:26379]
      password: env:SENTINEL_PASSWORD
  nodes:
    - id: redis-1
      address: 10.0.0.1:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: redis-server }
        package: { kind: apt, name: redis-tools }
        dataDir: /var/lib/redis
        record: /var/lib/redis/.rollgate
        user: redis
    # List redis-2 and redis-3 in the same way.
