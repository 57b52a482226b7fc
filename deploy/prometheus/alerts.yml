# Alerts for a Skein cluster. Each has a section in docs/runbooks.md, and docs/reference/metrics.md explains the metrics.
# Adjust thresholds, such as how long a task may wait, to your own service levels.
groups:
  - name: skein
    rules:
      - alert: SkeinNoLeader
        expr: max(skein_leads{job="skein"}) < 1 or absent(skein_leads{job="skein"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The cluster has no leader. No work is accepted or started, but running tasks continue.
          runbook_url: docs/runbooks.md#skeinnoleader
      - alert: SkeinMasterAway
        expr: max(skein_masters{job="skein", state="away"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} masters are down, so the cluster can survive fewer failures.'
          runbook_url: docs/runbooks.md#skeinmasteraway
      - alert: SkeinOldestPending
        expr: max by (queue) (skein_oldest_pending_seconds{job="skein"}) > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A job in queue {{ $labels.queue }} has had ready tasks for {{ $value | humanizeDuration }}.'
          runbook_url: docs/runbooks.md#skeinoldestpending
      - alert: SkeinWorkStalled
        expr: max by (queue) (skein_queue_stalled{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Work in queue {{ $labels.queue }} is waiting for something that makes no progress.'
          runbook_url: docs/runbooks.md#skeinworkstalled
      - alert: SkeinArchiveTrouble
        expr: skein_archive_ok{job="skein"} == 0 or skein_archive_lag_batches{job="skein"} > 10000
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The archive of {{ $labels.instance }} cannot be written or is falling behind.'
          runbook_url: docs/runbooks.md#skeinarchivetrouble
      - alert: SkeinSnapshotFailing
        expr: skein_snapshots_ok{job="skein"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The snapshots of {{ $labels.instance }} are failing.'
          runbook_url: docs/runbooks.md#skeinsnapshotfailing
      - alert: SkeinCodeChanged
        expr: skein_code_ok{job="skein"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The code of {{ $labels.instance }} was deleted or changed.'
          runbook_url: docs/runbooks.md#skeincodechanged
      - alert: SkeinDiskFull
        expr: skein_journal_used_ratio{job="skein"} > 0.7
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The journal or disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full. Submits are rejected at 80%.'
          runbook_url: docs/runbooks.md#skeindiskfull
      - alert: SkeinJournalEngine
        expr: max by (instance, kind) (skein_journal_warnings{job="skein"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The journal of {{ $labels.instance }} is working, but its engine reports a problem: {{ $labels.kind }}.'
          runbook_url: docs/runbooks.md#skeinjournalengine
      - alert: SkeinJournalSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, instance)
          (rate(skein_journal_append_seconds_bucket{job="skein"}[5m]))) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The p99 append latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}.'
          runbook_url: docs/runbooks.md#skeinjournalslow
      - alert: SkeinEventLoopLag
        expr: >-
          histogram_quantile(0.99, sum by (le, instance)
          (rate(skein_event_loop_lag_seconds_bucket{job="skein"}[5m]))) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The event loop of {{ $labels.instance }} lags by {{ $value | humanizeDuration }}.'
          runbook_url: docs/runbooks.md#skeineventlooplag
      - alert: SkeinStandbyBehind
        expr: skein_applied_lag_seconds{job="skein"} > 5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The state of {{ $labels.instance }} may be {{ $value | humanizeDuration }} old.'
          runbook_url: docs/runbooks.md#skeinstandbybehind
      - alert: SkeinWorkersFlapping
        expr: max(changes(skein_workers{job="skein", state="lost"}[15m])) > 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Workers were lost or came back {{ $value }} times in 15 minutes.'
          runbook_url: docs/runbooks.md#skeinworkersflapping
      - alert: SkeinRetryStorm
        expr: >-
          sum(rate(skein_task_retries_total{job="skein", reason!="given_back"}[5m]))
          > 0.2 * sum(rate(skein_tasks_total{job="skein"}[5m])) + 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanize }} attempts per second are being retried.'
          runbook_url: docs/runbooks.md#skeinretrystorm
      - alert: SkeinAuthFailures
        expr: sum by (reason) (rate(skein_auth_failures_total{job="skein"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanize }} requests per second are being rejected: {{ $labels.reason }}.'
          runbook_url: docs/runbooks.md#skeinauthfailures
      - alert: SkeinClockSkew
        expr: max(skein_clock_skew_seconds{job="skein"}) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clocks of the masters are {{ $value | humanizeDuration }} apart.'
          runbook_url: docs/runbooks.md#skeinclockskew
      - alert: SkeinServiceShort
        expr: >-
          max by (service) (skein_replicas{job="skein", state="ready"})
          < max by (service) (skein_replicas_wanted{job="skein"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Service {{ $labels.service }} has only {{ $value }} ready replicas, fewer than desired.'
          runbook_url: docs/runbooks.md#skeinserviceshort
      - alert: SkeinCallsFailing
        expr: >-
          sum by (service) (rate(skein_calls_total{job="skein", outcome!~"ok|gone"}[5m]))
          / sum by (service) (rate(skein_calls_total{job="skein"}[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of calls to {{ $labels.service }} are failing.'
          runbook_url: docs/runbooks.md#skeincallsfailing
      - alert: SkeinNoGateway
        expr: max(skein_gateways{job="skein"}) == 0 and count(skein_replicas_wanted{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No gateway is connected to the leader, so calls may not reach any service.
          runbook_url: docs/runbooks.md#skeinnogateway
      - alert: SkeinDataUnreadable
        expr: max(skein_blobs{job="skein", copies="none"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} blobs that are in use have no readable copy.'
          runbook_url: docs/runbooks.md#skeindataunreadable
      - alert: SkeinScheduleStopped
        expr: max by (state) (skein_schedules{job="skein", state=~"refused|stalled|restored"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} schedules have stopped running ({{ $labels.state }}).'
          runbook_url: docs/runbooks.md#skeinschedulestopped
      - alert: SkeinTaskFailing
        expr: max by (task) (skein_app_task_failing{job="skein"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Most of the recent jobs of task {{ $labels.task }} have failed.'
          runbook_url: docs/runbooks.md#skeintaskfailing
      - alert: SkeinTaskDown
        expr: max by (task) (skein_task_down{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Work is waiting for task {{ $labels.task }}, which has no worker or only failures.'
          runbook_url: docs/runbooks.md#skeintaskdown
      - alert: SkeinJobsParked
        expr: max by (task) (skein_task_parked{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Jobs of task {{ $labels.task }} are parked, and no live version accepts them.'
          runbook_url: docs/runbooks.md#skeinjobsparked
      - alert: SkeinUndoFailing
        expr: max by (task) (skein_undo_failing{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'An undo of task {{ $labels.task }} has been failing for 15 minutes.'
          runbook_url: docs/runbooks.md#skeinundofailing
      - alert: SkeinUndoFailed
        expr: max(skein_failed_undos{job="skein"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} undos have failed, so their work has not been reversed.'
          runbook_url: docs/runbooks.md#skeinundofailed
      - alert: SkeinTokenEnding
        expr: max by (owner) (skein_token_left_seconds{job="skein"}) < 604800
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The last token of {{ $labels.owner }} expires in {{ $value | humanizeDuration }}, and a schedule or service needs it.'
          runbook_url: docs/runbooks.md#skeintokenending
