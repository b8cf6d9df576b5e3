apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: redis
  settings:
    user: rollgate
    password: env:REDIS_PASSWORD
    sentinel:
      name: mymaster
      addresses:
        - 10.0.0.1:26379
        - 10.0.0.2:26379
        - 10.0.0.3:26379
      password: env:SENTINEL_PASSWORD
  nodes:
    - id: redis-1
      address: 10.0.0.1:6379
      host:
        kind: installed
        machine:
          kind: ssh
          destination: rollgate@10.0.0.1
        service:
          kind: systemd
          unit: redis-server
        package:
          kind: apt
          name: redis-tools
        dataDir: /var/lib/redis
        record: /var/lib/redis/.rollgate
        user: redis
  tasks:
    os-update:
      update: all
      reboot: if-required
    patroni:
      update:
        - patroni
    firmware:
      command:
        - /usr/local/sbin/update-firmware
        - --yes
      runAs: root
      reboot: always
      timeouts:
        reboot: 30m
  policy:
    approvals:
      - start
      - switchover
    allowedRisks: []
    approvers:
      - name: ann
        key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGb0
      - name: bob
        key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPq7
    starters:
      - name: ci
        key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIK4x
    preventSelfApproval: true
  checks:
    - name: error-rate
      prometheus:
        url: http://prometheus:9090
        query: max(checkout_error_ratio)
        above: 0.01
      delay: 1m
      onFailure: rollback
    - name: checkout
      http:
        url: https://shop.example/healthz
    - name: recent-backup
      when:
        - before-run
      command:
        - /usr/local/bin/check-backup
        - --max-age
        - 24h
    - name: smoke-test
      when:
        - after-switchover
      workflow:
        type: smokeTest
        taskQueue: shop
      timeout: 10m
  notify:
    - slack: env:SLACK_WEBHOOK
    - webhook: https://ops.example/rollgate
      secret: env:HOOK_SECRET
