# yaml-language-server: $schema=./rollgate.schema.json
#
# The cluster that formation.yaml creates from a standalone node. rollgate starts the members on the worker host.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: registry
spec:
  system: etcd
  settings:
    # Peer address of each node, as shown by `etcdctl member list`. rollgate uses it to match nodes to members.
    peers:
      etcd-1: 127.0.0.1:2380
      etcd-2: 127.0.0.1:22380
      etcd-3: 127.0.0.1:32380
    # If etcd authentication is enabled, specify a user with the root role. The password must be a secret
    # reference. In this example, the variable must be set in the worker's environment.
    # user: root
    # password: env:REGISTRY_ROLLGATE_PASSWORD
    # tls:
    #   ca: /etc/rollgate/registry-ca.pem
    #   cert: /etc/rollgate/registry-client.pem
    #   key: /etc/rollgate/registry-client.key
    # Additional flags for every member. rollgate sets the name, addresses and data directory.
    args:
      - --quota-backend-bytes=8589934592
      - --auto-compaction-retention=1h
    # Maximum number of Raft entries by which a member can lag and still count as in sync.
    maxLagEntries: 1000

  # List every member, including those that have not joined yet.
  nodes:
    - id: etcd-1
      # Client address.
      address: 127.0.0.1:2379
      host:
        kind: local
        directory: /srv/registry/etcd-1
        # Required only if the worker runs as root and etcd must run as another user.
        runAs: etcd
    - id: etcd-2
      address: 127.0.0.1:22379
      host:
        kind: local
        directory: /srv/registry/etcd-2
        runAs: etcd
    - id: etcd-3
      address: 127.0.0.1:32379
      host:
        kind: local
        directory: /srv/registry/etcd-3
        runAs: etcd

  # Installation directory for each version, containing `etcd` and `etcdutl` as in etcd's release archives.
  # Include the current version, which a rollback needs. Compute sha256 with `rollgate digest <directory>`.
  artifacts:
    '3.5.35':
      path: /opt/etcd/3.5.35
      sha256: 3c9a7d5e1f2b4860a1b2c3d4e5f60718293a4b5c6d7e8f9012233445566778aa
    '3.6.16':
      path: /opt/etcd/3.6.16
      sha256: 9e8d7c6b5a4f3e2d1c0b0a99887766554433221100ffeeddccbbaa9988776655
    '3.7.3':
      path: /opt/etcd/3.7.3
      sha256: 5d4c3b2a19080716f5e4d3c2b1a09f8e7d6c5b4a39281706f5e4d3c2b1a09f8e

  # No proxy is used. Clients are configured with the endpoints of all members.
  routing:
    kind: none
