# yaml-language-server: $schema=./rollgate.schema.json
#
# A Valkey Cluster with two shards of three nodes each, upgraded with adapter.py. List every node in the cluster,
# and set `group` to the node's shard. Run `valkey-cli cluster shards` to see the nodes in each shard.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: sessions
spec:
  system: program
  settings:
    # Install adapter.py and resp.py in this directory on every worker host. -S skips site packages for a faster start.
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

  # These directories must exist on every node. /opt/valkey is a symbolic link to the active version.
  artifacts:
    '9.0.3': { path: /opt/valkey-9.0.3 }
    '9.1.0': { path: /opt/valkey-9.1.0 }
