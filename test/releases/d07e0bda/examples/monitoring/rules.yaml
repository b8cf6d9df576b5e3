# Prometheus rules for rollgate. See docs/monitoring.md.
# Use one scrape job for each task queue, with a name that starts with "rollgate".
groups:
  - name: rollgate
    rules:
      # Every worker reports the same runs, but a worker that cannot reach Temporal keeps its last values.
      # These rules merge the workers, and ignore those that are a minute behind the most recent one.
      - record: instance:rollgate_counted_timestamp_seconds:recent
        expr: |
          rollgate_counted_timestamp_seconds
            > on (job) group_left () (max by (job) (rollgate_counted_timestamp_seconds) - 60)
      - record: job:rollgate_run_phase:max
        expr: |
          max by (job, rollgate_cluster, phase) (
            rollgate_run_phase and on (job, instance) instance:rollgate_counted_timestamp_seconds:recent
          )
      - record: job:rollgate_run_outcome:max
        expr: |
          max by (job, rollgate_cluster, outcome) (
            rollgate_run_outcome and on (job, instance) instance:rollgate_counted_timestamp_seconds:recent
          )
      - record: job:rollgate_train_status:max
        expr: |
          max by (job, train, status) (
            rollgate_train_status and on (job, instance) instance:rollgate_counted_timestamp_seconds:recent
          )
      - record: job:rollgate_runs:max
        expr: |
          max by (job, phase) (
            rollgate_runs and on (job, instance) instance:rollgate_counted_timestamp_seconds:recent
          )
      - record: job:rollgate_trains:max
        expr: |
          max by (job, status) (
            rollgate_trains and on (job, instance) instance:rollgate_counted_timestamp_seconds:recent
          )

      - alert: RollgateRunBlocked
        expr: job:rollgate_run_phase:max{phase="blocked"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The run on cluster {{ $labels.rollgate_cluster }} is blocked
          description: Run "rollgate status {{ $labels.rollgate_cluster }}" to see the cause and how to continue.

      - alert: RollgateApprovalOverdue
        expr: job:rollgate_run_phase:max{phase="waiting-for-approval"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The run on cluster {{ $labels.rollgate_cluster }} is waiting for approval
          description: Run "rollgate approve {{ $labels.rollgate_cluster }}" to review and approve the step.

      - alert: RollgateRunFailed
        expr: job:rollgate_run_outcome:max{outcome=~"failed|rolled-back|terminated"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The run on cluster {{ $labels.rollgate_cluster }} did not complete ({{ $labels.outcome }})
          description: Run "rollgate status {{ $labels.rollgate_cluster }}" to see the cause.

      - alert: RollgateRunPhaseUnknown
        expr: job:rollgate_run_phase:max{phase="unknown"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The run on cluster {{ $labels.rollgate_cluster }} does not report its phase
          description: Run "rollgate doctor" and register the missing search attributes.

      - alert: RollgateTrainHalted
        expr: job:rollgate_train_status:max{status="halted"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Release train {{ $labels.train }} has halted
          description: Run "rollgate train status {{ $labels.train }}" to see the cause.

      - alert: RollgateTrainNeedsOperator
        expr: job:rollgate_train_status:max{status="waiting-for-person"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Release train {{ $labels.train }} is waiting for an operator
          description: Run "rollgate train status {{ $labels.train }}" to see the required action.

      - alert: RollgateNoWorkers
        expr: sum by (job) (up{job=~"rollgate.*"}) == 0 or absent(up{job=~"rollgate.*"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No rollgate worker is reachable
          description: Runs cannot continue without a worker. Check the worker services, then run "rollgate doctor".

      - alert: RollgateSingleWorker
        expr: sum by (job) (up{job=~"rollgate.*"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Job {{ $labels.job }} has only one reachable worker
          description: Start a second worker, so that runs continue if one fails.

      - alert: RollgateMetricsStale
        expr: up{job=~"rollgate.*"} == 1 unless on (job, instance) time() - rollgate_counted_timestamp_seconds < 60
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Worker {{ $labels.instance }} cannot read runs from Temporal
          description: Check the worker log and its connection to Temporal.
