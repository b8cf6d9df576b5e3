apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: ledger
spec:
  system: program
  settings:
    adapter: [/opt/ledger/adapter.sh]
    process: ledger
  nodes:
    - id: ledger-1
      address: ledger-1:7000
      host:
        kind: installed
        machine: { kind: ssh, destination: ledger-1 }
        service: { kind: systemd, unit: ledger.service }
        package: { kind: apt, name: ledger }
        dataDir: /var/lib/ledger
        user: ledger
  artifacts:
    '2.0.0':
      packages: { ledger: '2.0.0-1' }
  routing:
    - kind: haproxy
      backends: [reads, writes]
      writes: [writes]
    - kind: command
      drain: [/opt/lb, drain]
      restore: [/opt/lb, restore]
      state: [/opt/lb, state]
