# yaml-language-server: $schema=./rollgate.schema.json
#
# What the cluster is and how to reach it. For completion and checks in an editor, write the schema once:
#   rollgate schema > rollgate.schema.json
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: registry
spec:
  system: etcd
  settings:
    # The peer URL of every node, as the member list has it (etcdctl member list): it says which member a node is.
    peers:
      etcd-1: 10.0.0.1:2380
      etcd-2: 10.0.0.2:2380
      etcd-3: 10.0.0.3:2380
    # Where etcd's own authentication is on: a user with the role root. The password is a reference, never the
    # password itself. It is resolved by the worker, so the worker needs the variable.
    # user: root
    # password: env:REGISTRY_ROLLGATE_PASSWORD
    # tls:
    #   ca: /etc/rollgate/registry-ca.pem
    #   cert: /etc/rollgate/registry-client.pem
    #   key: /etc/rollgate/registry-client.key
    # A member further behind the leader than this many entries does not count as in sync.
    maxLagEntries: 1000

  # Every member. Who leads rollgate finds out by itself. `rollgate discover` writes this part from a running cluster.
  nodes:
    - id: etcd-1
      # Where it serves its clients.
      address: 10.0.0.1:2379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: etcd }
        # A link that leads to the directory of the installed version. Also: apt, dnf, file, or a command of your own.
        package: { kind: directory, link: /opt/etcd }
        dataDir: /var/lib/etcd
        user: etcd
    - id: etcd-2
      address: 10.0.0.2:2379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.2 }
        service: { kind: systemd, unit: etcd }
        package: { kind: directory, link: /opt/etcd }
        dataDir: /var/lib/etcd
        user: etcd
    - id: etcd-3
      address: 10.0.0.3:2379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.3 }
        service: { kind: systemd, unit: etcd }
        package: { kind: directory, link: /opt/etcd }
        dataDir: /var/lib/etcd
        user: etcd

  # What is installed for each version: a directory with `etcd` and `etcdutl`, as etcd's release archives are laid out.
  # The former version is needed as well: a rollback installs it. `rollgate digest <directory>` prints a digest.
  artifacts:
    '3.5.35':
      path: /opt/etcd-v3.5.35
      sha256: 3c9a7d5e1f2b4860a1b2c3d4e5f60718293a4b5c6d7e8f9012233445566778aa
    '3.6.16':
      path: /opt/etcd-v3.6.16
      sha256: 9e8d7c6b5a4f3e2d1c0b0a99887766554433221100ffeeddccbbaa9988776655
    '3.7.3':
      path: /opt/etcd-v3.7.3
      sha256: 5d4c3b2a19080716f5e4d3c2b1a09f8e7d6c5b4a39281706f5e4d3c2b1a09f8e

  # Clients know all members and find one that serves.
  routing:
    kind: none
