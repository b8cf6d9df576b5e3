# yaml-language-server: $schema=./rollgate.schema.json
#
# Valkey Cluster, two shards of three nodes, upgraded through adapter.py. Every node of the cluster stands here,
# with its shard as `group`; `valkey-cli cluster shards` shows which nodes belong together.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: sessions
spec:
  system: program
  settings:
    # On every worker, with resp.py beside it. -S: it needs no site packages, and starts faster.
    adapter: [python3, -S, /srv/rollgate/valkey/adapter.py]
    process: valkey-server
    answerWithin: 5s
    parameters:
      user: rollgate
      # tls: { ca: /etc/rollgate/valkey-ca.pem }
    secrets:
      VALKEY_PASSWORD: env:VALKEY_PASSWORD

  nodes:
    - id: a1
      group: a
      address: 10.0.1.1:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.1 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey
    - id: a2
      group: a
      address: 10.0.1.2:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.2 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey
    - id: a3
      group: a
      address: 10.0.1.3:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.1.3 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey
    - id: b1
      group: b
      address: 10.0.2.1:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.2.1 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey
    - id: b2
      group: b
      address: 10.0.2.2:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.2.2 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey
    - id: b3
      group: b
      address: 10.0.2.3:6379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.2.3 }
        service: { kind: systemd, unit: valkey-server }
        package: { kind: directory, link: /opt/valkey }
        dataDir: /var/lib/valkey
        user: valkey

  # On every node, and /opt/valkey is a link to the one that is installed.
  artifacts:
    '9.0.3': { path: /opt/valkey-9.0.3 }
    '9.1.0': { path: /opt/valkey-9.1.0 }
