# yaml-language-server: $schema=./rollgate.schema.json
#
# A three-node NATS JetStream cluster, upgraded with adapter.py. Prerequisites:
# - Each node's configuration sets `server_name` to the node's id and includes these lines:
#     server_tags: [$NODE_TAG]
#     http: 10.0.0.1:8222              # Monitoring port. Allow access only from the workers.
#     authorization { token: $NATS_TOKEN }
# - The systemd unit passes the process ID as a tag. systemd converts $$$$ to the shell variable $$:
#     ExecStart=/bin/sh -c 'NODE_TAG=pid:$$$$ exec /opt/nats-server/nats-server -c /etc/nats/nats.conf'
# - The write probe can use a KV bucket with three replicas: nats kv add config --replicas=3
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: messages
spec:
  system: program
  settings:
    # Install the adapter at this path on every worker host.
    adapter: [python3, /srv/rollgate/nats/adapter.py]
    process: nats-server
    answerWithin: 5s
    parameters:
      # The leader of this bucket's stream is treated as the cluster's primary.
      bucket: config
      monitor:
        n1: 10.0.0.1:8222
        n2: 10.0.0.2:8222
        n3: 10.0.0.3:8222
    secrets:
      NATS_TOKEN: env:NATS_TOKEN

  nodes:
    - id: n1
      address: 10.0.0.1:4222
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: nats-server }
        package: { kind: directory, link: /opt/nats-server }
        dataDir: /var/lib/nats/data
        user: nats
    - id: n2
      address: 10.0.0.2:4222
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.2 }
        service: { kind: systemd, unit: nats-server }
        package: { kind: directory, link: /opt/nats-server }
        dataDir: /var/lib/nats/data
        user: nats
    - id: n3
      address: 10.0.0.3:4222
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.3 }
        service: { kind: systemd, unit: nats-server }
        package: { kind: directory, link: /opt/nats-server }
        dataDir: /var/lib/nats/data
        user: nats

  # These directories must exist on every node. /opt/nats-server is a symbolic link to the active version.
  artifacts:
    '2.11.17': { path: /opt/nats-server-2.11.17 }
    '2.12.15': { path: /opt/nats-server-2.12.15 }
