# yaml-language-server: $schema=./rollgate.schema.json
#
# Three nodes of NATS JetStream, upgraded through adapter.py. What it needs of them:
# - the configuration of a node has its id as `server_name`, and these lines:
#     server_tags: [$NODE_TAG]
#     http: 10.0.0.1:8222              # the monitoring port: let nobody but the workers reach it
#     authorization { token: $NATS_TOKEN }
# - its unit tells the node its process ID. In a unit, $$$$ is the $$ of the shell:
#     ExecStart=/bin/sh -c 'NODE_TAG=pid:$$$$ exec /opt/nats-server/nats-server -c /etc/nats/nats.conf'
# - a KV bucket with three replicas, which the probe may write to: nats kv add config --replicas=3
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: messages
spec:
  system: program
  settings:
    # On every worker.
    adapter: [python3, /srv/rollgate/nats/adapter.py]
    process: nats-server
    answerWithin: 5s
    parameters:
      # The leader of its stream counts as the primary of the cluster.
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

  # On every node, and /opt/nats-server is a link to the one that is installed.
  artifacts:
    '2.11.17': { path: /opt/nats-server-2.11.17 }
    '2.12.15': { path: /opt/nats-server-2.12.15 }
