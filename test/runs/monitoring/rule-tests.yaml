# Input for `promtool test rules`. Each expectation lists all alerts that fire at that time.
rule_files: [../../../docs/examples/monitoring/rules.yaml]
tests:
  - name: a blocked run fires once, and a stale worker does not prolong the alert
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x90
      - series: 'up{job="rollgate", instance="b"}'
        values: 1+0x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+60x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="b"}'
        values: 0+60x4 240+0x20
      - series: 'rollgate_run_phase{job="rollgate", instance="a", rollgate_cluster="orders", phase="blocked"}'
        values: 1+0x5 0+0x20
      - series: 'rollgate_run_phase{job="rollgate", instance="b", rollgate_cluster="orders", phase="blocked"}'
        values: 1+0x20
    promql_expr_test:
      - expr: &firing count by (alertname, rollgate_cluster, train, instance) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="RollgateRunBlocked", rollgate_cluster="orders"}', value: 1 }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RollgateMetricsStale", instance="b"}', value: 1 }

  - name: the last known state remains if no worker reaches Temporal
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x90
      - series: 'up{job="rollgate", instance="b"}'
        values: 1+0x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+0x20
      - series: 'rollgate_run_phase{job="rollgate", instance="a", rollgate_cluster="orders", phase="blocked"}'
        values: 1+0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RollgateRunBlocked", rollgate_cluster="orders"}', value: 1 }
          - { labels: '{alertname="RollgateMetricsStale", instance="a"}', value: 1 }
          - { labels: '{alertname="RollgateMetricsStale", instance="b"}', value: 1 }

  - name: waits fire after an hour, even if the reporting worker changes
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x90
      - series: 'up{job="rollgate", instance="b"}'
        values: 1+0x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+60x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="b"}'
        values: 0+60x90
      - series: 'rollgate_run_phase{job="rollgate", instance="a", rollgate_cluster="orders", phase="waiting-for-approval"}'
        values: 1+0x30 stale
      - series: 'rollgate_run_phase{job="rollgate", instance="b", rollgate_cluster="orders", phase="waiting-for-approval"}'
        values: _x30 1+0x35 0+0x9
      - series: 'rollgate_train_status{job="rollgate", instance="a", train="minor", status="waiting-for-person"}'
        values: 1+0x65 0+0x9
    promql_expr_test:
      - expr: *firing
        eval_time: 59m
        exp_samples: []
      - expr: *firing
        eval_time: 61m
        exp_samples:
          - { labels: '{alertname="RollgateApprovalOverdue", rollgate_cluster="orders"}', value: 1 }
          - { labels: '{alertname="RollgateTrainNeedsOperator", train="minor"}', value: 1 }
      - expr: *firing
        eval_time: 70m
        exp_samples: []

  - name: completed and aborted runs are not failures
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x90
      - series: 'up{job="rollgate", instance="b"}'
        values: 1+0x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+60x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="b"}'
        values: 0+60x90
      - series: 'rollgate_run_outcome{job="rollgate", instance="a", rollgate_cluster="completed", outcome="completed"}'
        values: 1+0x5 0
      - series: 'rollgate_run_outcome{job="rollgate", instance="a", rollgate_cluster="aborted", outcome="aborted"}'
        values: 1+0x5 0
      - series: 'rollgate_run_outcome{job="rollgate", instance="a", rollgate_cluster="failed", outcome="failed"}'
        values: 1+0x5 0
      - series: 'rollgate_run_outcome{job="rollgate", instance="a", rollgate_cluster="rolled-back", outcome="rolled-back"}'
        values: 1+0x5 0
      - series: 'rollgate_run_outcome{job="rollgate", instance="a", rollgate_cluster="terminated", outcome="terminated"}'
        values: 1+0x5 0
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="RollgateRunFailed", rollgate_cluster="failed"}', value: 1 }
          - { labels: '{alertname="RollgateRunFailed", rollgate_cluster="rolled-back"}', value: 1 }
          - { labels: '{alertname="RollgateRunFailed", rollgate_cluster="terminated"}', value: 1 }
      - expr: *firing
        eval_time: 7m
        exp_samples: []

  - name: a halted train and a run without a phase fire
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x90
      - series: 'up{job="rollgate", instance="b"}'
        values: 1+0x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+60x90
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="b"}'
        values: 0+60x90
      - series: 'rollgate_run_phase{job="rollgate", instance="a", rollgate_cluster="orders", phase="unknown"}'
        values: 1+0x6 0
      - series: 'rollgate_train_status{job="rollgate", instance="a", train="minor", status="halted"}'
        values: 1+0x6 0
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="RollgateTrainHalted", train="minor"}', value: 1 }
          - { labels: '{alertname="RollgateRunPhaseUnknown", rollgate_cluster="orders"}', value: 1 }
      - expr: *firing
        eval_time: 8m
        exp_samples: []

  - name: workers fail, then disappear from service discovery
    interval: 1m
    input_series:
      - series: 'up{job="rollgate", instance="a"}'
        values: 1+0x20 0+0x9 stale
      - series: 'up{job="rollgate", instance="b"}'
        values: 0+0x30 stale
      - series: 'rollgate_counted_timestamp_seconds{job="rollgate", instance="a"}'
        values: 0+60x20
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="RollgateSingleWorker"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="RollgateNoWorkers"}', value: 1 }
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="RollgateNoWorkers"}', value: 1 }
