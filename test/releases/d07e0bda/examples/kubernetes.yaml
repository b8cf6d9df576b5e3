apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: etcd
spec:
  system: etcd
  settings:
    peers:
      etcd-0: etcd-0.etcd.data.svc:2380
  nodes:
    - id: etcd-0
      address: etcd-0.etcd.data.svc:2379
      host:
        kind: kubernetes
        namespace: data
        statefulSet: etcd
        container: etcd
        writeTemplate: false
        rollback: patch
