# yaml-language-server: $schema=./rollgate.schema.json
#
# A three-member etcd cluster managed over SSH. For completion and validation in your editor, generate the schema:
#   rollgate schema > rollgate.schema.json
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: registry
spec:
  system: etcd
  settings:
    # Peer address of each node, as shown by `etcdctl member list`. rollgate uses it to match nodes to members.
    peers:
      etcd-1: 10.0.0.1:2380
      etcd-2: 10.0.0.2:2380
      etcd-3: 10.0.0.3:2380
    # If etcd authentication is enabled, specify a user with the root role. The password must be a secret
    # reference. In this example, the variable must be set in the worker's environment.
    # user: root
    # password: env:REGISTRY_ROLLGATE_PASSWORD
    # tls:
    #   ca: /etc/rollgate/registry-ca.pem
    #   cert: /etc/rollgate/registry-client.pem
    #   key: /etc/rollgate/registry-client.key
    # Maximum number of Raft entries by which a member can lag and still count as in sync.
    maxLagEntries: 1000

  # List every member. rollgate detects the leader automatically. `rollgate discover` can generate this section.
  nodes:
    - id: etcd-1
      # Client address.
      address: 10.0.0.1:2379
      host:
        kind: installed
        machine: { kind: ssh, destination: rollgate@10.0.0.1 }
        service: { kind: systemd, unit: etcd }
        # Symbolic link to the directory of the active version. Other kinds are apt, dnf, file and command.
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

  # Installation directory for each version, containing `etcd` and `etcdutl` as in etcd's release archives.
  # Include the current version, which a rollback needs. Compute sha256 with `rollgate digest <directory>`.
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

  # No proxy is used. Clients are configured with the endpoints of all members.
  routing:
    kind: none
