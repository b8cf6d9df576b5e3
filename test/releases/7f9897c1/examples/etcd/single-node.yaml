# yaml-language-server: $schema=./rollgate.schema.json
#
# The cluster that formation.yaml makes of a single node. rollgate starts these members itself, on the machine of the worker.
apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: registry
spec:
  system: etcd
  settings:
    # The peer URL of every node, as the member list has it (etcdctl member list): it says which member a node is.
    peers:
      etcd-1: 127.0.0.1:2380
      etcd-2: 127.0.0.1:22380
      etcd-3: 127.0.0.1:32380
    # Where etcd's own authentication is on: a user with the role root. The password is a reference, never the
    # password itself. It is resolved by the worker, so the worker needs the variable.
    # user: root
    # password: env:REGISTRY_ROLLGATE_PASSWORD
    # tls:
    #   ca: /etc/rollgate/registry-ca.pem
    #   cert: /etc/rollgate/registry-client.pem
    #   key: /etc/rollgate/registry-client.key
    # What every member is started with beside what rollgate says itself (name, addresses, data directory).
    args:
      - --quota-backend-bytes=8589934592
      - --auto-compaction-retention=1h
    # A member further behind the leader than this many entries does not count as in sync.
    maxLagEntries: 1000

  # Every member, also those that are still to join.
  nodes:
    - id: etcd-1
      # Where it serves its clients.
      address: 127.0.0.1:2379
      host:
        kind: local
        directory: /srv/registry/etcd-1
        # Needed only where the worker itself runs as root and etcd should not.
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

  # What is installed for each version: a directory with `etcd` and `etcdutl`, as etcd's release archives are laid out.
  # The former version is needed as well: a rollback installs it. `rollgate digest <directory>` prints a digest.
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

  # Clients know all members and find one that serves.
  routing:
    kind: none
