# rollgate plan -f fleet.yaml -f clusters/
# Every key but `to` and `waves` may be left out. A Cluster has its labels in its metadata:
#   metadata: { name: orders, labels: { team: payments, env: production, tier: '3', product: shop } }
apiVersion: rollgate/v1
kind: ReleaseTrain
metadata: { name: payments-17.10 }
spec:
  to: '17.10'
  only: { system: postgres, labels: { team: payments } } # of the clusters given; default: all
  waves: # the first one that fits takes a cluster; a cluster that fits none is an error
    - { name: canary, clusters: { env: staging }, soak: 24h }
    - { name: small, clusters: { env: production, tier: '3' }, atOnce: 5, soak: 72h }
    - { name: rest, clusters: others, atOnce: 3, apart: [product], approval: true } # never two of one product at once
  windows: # a step that disturbs clients begins only in one
    - { days: [tue, wed, thu], from: '10:00', to: '16:00', timezone: Europe/Berlin, reserve: 30m }
  freezes: [{ from: 2026-12-18, to: 2027-01-05, reason: year end }] # both days belong to it
  halt: # a lost write always halts
    failed: 1 # clusters that failed, are blocked or went back; or '5%' of the train
    writeGap: 5s
    metrics:
      - {
          name: burn rate,
          prometheus: 'http://prometheus:9090',
          query: 'max(slo_burn_rate)',
          above: 2,
          for: 5m,
        }
  onHalt: pause # runs in progress stop before their next step; or finish: they go on to their end
  upgrade: { maxLag: 64MiB, soak: 2m } # settings of every run, as in a RollingUpgrade
  notify: # approval wanted, wave done, halted, late, ended
    - { slack: env:SLACK_WEBHOOK }
    - { webhook: 'https://ops.example/rollgate', secret: env:HOOK_SECRET }
  deadline: 2027-01-31 # tells who will be late; forces nothing
