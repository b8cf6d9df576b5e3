# yaml-language-server: $schema=./rollgate.schema.json
#
# A three-server ZooKeeper ensemble, upgraded with adapter.py. See docs/examples/zookeeper/README.md.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: coordination
spec:
  system: program
  settings:
    # Install adapter.py and client.py in this directory on every worker host.
    adapter: [python3, /srv/rollgate/zookeeper/adapter.py]
    process: java
    answerWithin: 5s
    parameters:
      # The contents of each server's myid file.
      myid: { zk1: 1, zk2: 2, zk3: 3 }

  nodes:
    - id: zk1
      address: 10.0.0.1:2181
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: zookeeper }
        package: { kind: directory, link: /opt/zookeeper }
        dataDir: /var/lib/zookeeper/data
        user: zookeeper
    - id: zk2
      address: 10.0.0.2:2181
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.2 }
        service: { kind: systemd, unit: zookeeper }
        package: { kind: directory, link: /opt/zookeeper }
        dataDir: /var/lib/zookeeper/data
        user: zookeeper
    - id: zk3
      address: 10.0.0.3:2181
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.3 }
        service: { kind: systemd, unit: zookeeper }
        package: { kind: directory, link: /opt/zookeeper }
        dataDir: /var/lib/zookeeper/data
        user: zookeeper

  # These directories must exist on every node. /opt/zookeeper is a symbolic link to the active version.
  artifacts:
    '3.8.6': { path: /opt/zookeeper-3.8.6 }
    '3.9.5': { path: /opt/zookeeper-3.9.5 }
