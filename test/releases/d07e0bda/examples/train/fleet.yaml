# rollgate plan fleet.yaml clusters/
# Only `to` and `waves` are required. Set labels in the metadata of each Cluster document:
#   metadata: { name: orders, labels: { team: payments, env: production, tier: '3', product: shop } }
apiVersion: rollgate/v1
kind: ReleaseTrain
metadata: { name: payments-17.10 }
spec:
  to: '17.10'
  only: { system: postgres, labels: { team: payments } } # default: all clusters passed with -f
  waves: # each cluster must match a wave, and belongs to the first wave that it matches
    - { name: canary, clusters: { env: staging }, soak: 24h }
    - { name: small, clusters: { env: production, tier: '3' }, maxConcurrent: 5, soak: 72h }
    # Upgrade at most one cluster per product at a time.
    - { name: rest, clusters: others, maxConcurrent: 3, apart: [product], approval: true }
  windows: # steps that affect clients start only during a maintenance window
    - { days: [tue, wed, thu], from: '10:00', to: '16:00', timezone: Europe/Berlin, reserve: 30m }
  freezes: [{ from: 2026-12-18, to: 2027-01-05, reason: year end }] # both dates are inclusive
  halt: # a lost write always halts the train
    failed: 1 # number of failed, blocked or rolled-back clusters, or a percentage such as '5%'
    writeGap: 5s
    metrics:
      - {
          name: burn rate,
          prometheus: 'http://prometheus:9090',
          query: 'max(slo_burn_rate)',
          above: 2,
          for: 5m,
        }
  onHalt: pause # pause runs before their next step; use `finish` to let them complete
  upgrade: { maxLag: 64MiB, soak: 2m } # RollingUpgrade settings for every run
  notify: # where to report pending approvals, progress, halts and delays
    - { slack: env:SLACK_WEBHOOK }
    - { webhook: 'https://ops.example/rollgate', secret: env:HOOK_SECRET }
  deadline: 2027-01-31 # not enforced; the train reports clusters that are likely to miss this date
