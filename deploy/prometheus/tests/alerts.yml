# Each alert has a test in which it fires and one in which it does not.
rule_files:
- ../rules/alerts.yml
evaluation_interval: 15s
tests:
- name: 'TunemeshServerDown: fires'
  interval: 15s
  input_series:
  - series: up{job="tunemesh",instance="a"}
    values: 1x8 0x40
  - series: up{job="tunemesh",instance="b"}
    values: 1x48
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshServerDown
    exp_alerts:
    - exp_labels:
        job: tunemesh
        instance: a
        severity: warning
      exp_annotations:
        summary: The server a does not respond
        description: The others continue while most of them run.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-down
  - eval_time: 2m
    alertname: TunemeshServerDown
- name: 'TunemeshServerDown: is silent'
  interval: 15s
  input_series:
  - series: up{job="tunemesh",instance="a"}
    values: 1x48
  - series: up{job="tunemesh-agents",instance="ws1"}
    values: '0x48'
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshServerDown
- name: 'TunemeshLeaderMissing: fires'
  interval: 15s
  input_series:
  - series: raft_leader{instance="a"}
    values: 1x8 0x40
  - series: raft_leader{instance="b"}
    values: '0x48'
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshLeaderMissing
    exp_alerts:
    - exp_labels:
        severity: critical
      exp_annotations:
        summary: The control plane has no leader
        description: No stage is placed, and every request that would change something fails. Running stages continue.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#leader-missing
  - eval_time: 2m
    alertname: TunemeshLeaderMissing
- name: 'TunemeshLeaderMissing: is silent'
  interval: 15s
  input_series:
  - series: raft_leader{instance="a"}
    values: '0x48'
  - series: raft_leader{instance="b"}
    values: 1x48
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshLeaderMissing
- name: 'TunemeshLeaderMissing: fires when no server responds'
  interval: 15s
  input_series:
  - series: up
    values: '0x48'
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshLeaderMissing
    exp_alerts:
    - exp_labels:
        severity: critical
      exp_annotations:
        summary: The control plane has no leader
        description: No stage is placed, and every request that would change something fails. Running stages continue.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#leader-missing
- name: 'TunemeshServerBehind: fires'
  interval: 15s
  input_series:
  - series: raft_last_contact_seconds{instance="b"}
    values: 12x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshServerBehind
    exp_alerts:
    - exp_labels:
        instance: b
        severity: warning
      exp_annotations:
        summary: b has not heard from the leader for 12s
        description: If more servers fail, the cluster can lose its majority.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-behind
  - eval_time: 30s
    alertname: TunemeshServerBehind
- name: 'TunemeshServerBehind: is silent'
  interval: 15s
  input_series:
  - series: raft_last_contact_seconds{instance="b"}
    values: 0.2x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshServerBehind
- name: 'TunemeshElectionsRepeat: fires'
  interval: 15s
  input_series:
  - series: raft_term{instance="a"}
    values: 1+1x5 6x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshElectionsRepeat
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: The control plane elected a leader 5 times in 15 minutes
        description: The usual cause is a server with a slow disk or network.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#elections-repeat
- name: 'TunemeshElectionsRepeat: is silent'
  interval: 15s
  input_series:
  - series: raft_term{instance="a"}
    values: 1x10 2x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshElectionsRepeat
- name: 'TunemeshAPIErrors: fires'
  interval: 15s
  input_series:
  - series: tunemesh:api_errors:ratio5m
    values: 0.25x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshAPIErrors
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: 25% of the API requests fail with a server error
        description: The metric api_requests_total shows their endpoints and status codes.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#api-errors
  - eval_time: 3m
    alertname: TunemeshAPIErrors
- name: 'TunemeshAPIErrors: is silent'
  interval: 15s
  input_series:
  - series: tunemesh:api_errors:ratio5m
    values: 0.01x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshAPIErrors
- name: 'TunemeshServerDiskFilling: fires'
  interval: 15s
  input_series:
  - series: server_disk_free_bytes{instance="a"}
    values: 5e9x60
  - series: server_disk_size_bytes{instance="a"}
    values: 100e9x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshServerDiskFilling
    exp_alerts:
    - exp_labels:
        instance: a
        severity: critical
      exp_annotations:
        summary: Only 5% of the disk of the server a is free
        description: Below 5% and 1 GiB, the server refuses every request that would change something.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-disk-filling
  - eval_time: 4m
    alertname: TunemeshServerDiskFilling
- name: 'TunemeshServerDiskFilling: is silent'
  interval: 15s
  input_series:
  - series: server_disk_free_bytes{instance="a"}
    values: 30e9x60
  - series: server_disk_size_bytes{instance="a"}
    values: 100e9x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshServerDiskFilling
- name: 'TunemeshServerDiskFilling: is silent on a large disk'
  interval: 15s
  input_series:
  - series: server_disk_free_bytes{instance="a"}
    values: 50e9x60
  - series: server_disk_size_bytes{instance="a"}
    values: 1000e9x60
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshServerDiskFilling
- name: 'TunemeshCertificateExpires: fires'
  interval: 15s
  input_series:
  - series: certificate_expiry_timestamp_seconds{instance="a"}
    values: 871200x600
  alert_rule_test:
  - eval_time: 2h
    alertname: TunemeshCertificateExpires
    exp_alerts:
    - exp_labels:
        instance: a
        severity: warning
      exp_annotations:
        summary: The certificate of the server a expires in 10d 0h 0m 0s
        description: Servers renew their certificates 30 days before they expire. This one could not.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#certificate-expires
  - eval_time: 30m
    alertname: TunemeshCertificateExpires
- name: 'TunemeshCertificateExpires: is silent'
  interval: 15s
  input_series:
  - series: certificate_expiry_timestamp_seconds{instance="a"}
    values: 2592000x600
  alert_rule_test:
  - eval_time: 2h
    alertname: TunemeshCertificateExpires
- name: 'TunemeshObjectStoreAway: fires'
  interval: 15s
  input_series:
  - series: object_store_up{instance="a"}
    values: 1x8 0x40
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshObjectStoreAway
    exp_alerts:
    - exp_labels:
        instance: a
        severity: critical
      exp_annotations:
        summary: a cannot use the object store
        description: New stages and uploads wait. Running stages continue.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#object-store-away
  - eval_time: 3m
    alertname: TunemeshObjectStoreAway
- name: 'TunemeshObjectStoreAway: is silent'
  interval: 15s
  input_series:
  - series: object_store_up{instance="a"}
    values: 1x48
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshObjectStoreAway
- name: 'TunemeshRedisAway: fires'
  interval: 15s
  input_series:
  - series: redis_up{instance="a"}
    values: 1x8 0x40
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshRedisAway
    exp_alerts:
    - exp_labels:
        instance: a
        severity: critical
      exp_annotations:
        summary: a cannot reach the Redis of the event log
        description: Until it is back, agents store event lines on disk, and live logs show nothing new.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#redis-away
  - eval_time: 2m
    alertname: TunemeshRedisAway
- name: 'TunemeshRedisAway: is silent'
  interval: 15s
  input_series:
  - series: redis_up{instance="a"}
    values: 1x48
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshRedisAway
- name: 'TunemeshBucketGrows: fires'
  interval: 15s
  input_series:
  - series: tunemesh:bucket_usage_bytes{bucket="models"}
    values: 100e9x20 350e9x100
  alert_rule_test:
  - eval_time: 20m
    alertname: TunemeshBucketGrows
    exp_alerts:
    - exp_labels:
        bucket: models
        severity: warning
      exp_annotations:
        summary: The bucket models has grown by 250GB within a day
        description: Nothing is deleted from the object store unless somebody asks for it.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#bucket-grows
  - eval_time: 12m
    alertname: TunemeshBucketGrows
- name: 'TunemeshBucketGrows: is silent'
  interval: 15s
  input_series:
  - series: tunemesh:bucket_usage_bytes{bucket="models"}
    values: 900e9x20 950e9x100
  alert_rule_test:
  - eval_time: 20m
    alertname: TunemeshBucketGrows
- name: 'TunemeshBackupOld: fires'
  interval: 15s
  input_series:
  - series: tunemesh_backup_last_success_timestamp_seconds{instance="a"}
    values: 3600x1000
  - series: tunemesh_backup_interval_seconds{instance="a"}
    values: 3600x1000
  alert_rule_test:
  - eval_time: 4h10m
    alertname: TunemeshBackupOld
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: The last backup is 3h 10m 0s old
        description: The last two scheduled backups have failed.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#backup-old
  - eval_time: 3h50m
    alertname: TunemeshBackupOld
- name: 'TunemeshBackupOld: is silent'
  interval: 15s
  input_series:
  - series: tunemesh_backup_last_success_timestamp_seconds{instance="a"}
    values: 3600x500 9000x1000
  - series: tunemesh_backup_interval_seconds{instance="a"}
    values: 3600x1000
  alert_rule_test:
  - eval_time: 4h10m
    alertname: TunemeshBackupOld
- name: 'TunemeshNodesSilent: fires'
  interval: 15s
  input_series:
  - series: nodes_silent{instance="a"}
    values: 0x8 2x60
  alert_rule_test:
  - eval_time: 15m
    alertname: TunemeshNodesSilent
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: 'Nodes without a heartbeat for 10 minutes: 2'
        description: Their stages continue elsewhere from the last checkpoint.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#nodes-silent
  - eval_time: 10m
    alertname: TunemeshNodesSilent
- name: 'TunemeshNodesSilent: is silent'
  interval: 15s
  input_series:
  - series: nodes_silent{instance="a"}
    values: 0x8 2x20 0x60
  alert_rule_test:
  - eval_time: 15m
    alertname: TunemeshNodesSilent
- name: 'TunemeshAttemptsLost: fires'
  interval: 15s
  input_series:
  - series: attempts_lost_total{queue="training"}
    values: 0x20 3x100
  alert_rule_test:
  - eval_time: 30m
    alertname: TunemeshAttemptsLost
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: 'Attempts that were lost with their node: 3'
        description: Their stages are tried again from the last checkpoint.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#attempts-lost
  - eval_time: 4m
    alertname: TunemeshAttemptsLost
- name: 'TunemeshAttemptsLost: is silent'
  interval: 15s
  input_series:
  - series: attempts_lost_total{queue="training"}
    values: 3x120
  alert_rule_test:
  - eval_time: 30m
    alertname: TunemeshAttemptsLost
- name: 'TunemeshQueueStuck: fires when nothing runs'
  interval: 15s
  input_series:
  - series: queue_oldest_wait_seconds{queue="training",instance="a"}
    values: 0+15x100
  - series: attempts_running{queue="training",instance="a"}
    values: '0x100'
  - series: attempts_running{queue="export",instance="a"}
    values: '0x100'
  alert_rule_test:
  - eval_time: 20m
    alertname: TunemeshQueueStuck
    exp_alerts:
    - exp_labels:
        queue: training
        severity: warning
      exp_annotations:
        summary: 'The queue training does not move: a stage has waited for 20m 0s'
        description: No node is suitable, or something holds all stages back.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#queue-stuck
  - eval_time: 14m
    alertname: TunemeshQueueStuck
- name: 'TunemeshQueueStuck: fires after half a day'
  interval: 15s
  input_series:
  - series: queue_oldest_wait_seconds{queue="training",instance="a"}
    values: 50000x100
  - series: attempts_running{queue="training",instance="a"}
    values: 1x100
  alert_rule_test:
  - eval_time: 20m
    alertname: TunemeshQueueStuck
    exp_alerts:
    - exp_labels:
        queue: training
        severity: warning
      exp_annotations:
        summary: 'The queue training does not move: a stage has waited for 13h 53m 20s'
        description: No node is suitable, or something holds all stages back.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#queue-stuck
- name: 'TunemeshQueueStuck: is silent'
  interval: 15s
  input_series:
  - series: queue_oldest_wait_seconds{queue="training",instance="a"}
    values: 0+15x100
  - series: attempts_running{queue="training",instance="a"}
    values: 1x100
  alert_rule_test:
  - eval_time: 20m
    alertname: TunemeshQueueStuck
- name: 'TunemeshDeadLetters: fires'
  interval: 15s
  input_series:
  - series: dead_letters{instance="a"}
    values: 5x20 9x40
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshDeadLetters
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: 4 stages have failed for good within an hour
        description: They have used up their attempts. A single one is usually a mistake in a job; several often have a common cause.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#dead-letters
  - eval_time: 5m
    alertname: TunemeshDeadLetters
- name: 'TunemeshDeadLetters: is silent'
  interval: 15s
  input_series:
  - series: dead_letters{instance="a"}
    values: 5x20 6x40
  alert_rule_test:
  - eval_time: 10m
    alertname: TunemeshDeadLetters
- name: 'TunemeshLossNotANumber: fires'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="DIVERGED"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshLossNotANumber
    exp_alerts:
    - exp_labels:
        job_id: j1
        code: DIVERGED
        severity: critical
      exp_annotations:
        summary: The loss of job j1 is not a finite number
        description: The last good checkpoint is kept.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#loss-not-a-number
- name: 'TunemeshLossNotANumber: is silent'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="LOSS_FLAT"}
    values: 1x10
  - series: training_loss{job_id="j1",epoch="1"}
    values: 1.5x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshLossNotANumber
- name: 'TunemeshLossDiverging: fires on LOSS_EXPLODING'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="LOSS_EXPLODING"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshLossDiverging
    exp_alerts:
    - exp_labels:
        job_id: j1
        code: LOSS_EXPLODING
        severity: warning
      exp_annotations:
        summary: 'The loss of job j1 develops badly: LOSS_EXPLODING'
        description: The training continues, but the result may be useless.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#loss-diverging
- name: 'TunemeshLossDiverging: fires on LOSS_FLAT'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="LOSS_FLAT"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshLossDiverging
    exp_alerts:
    - exp_labels:
        job_id: j1
        code: LOSS_FLAT
        severity: warning
      exp_annotations:
        summary: 'The loss of job j1 develops badly: LOSS_FLAT'
        description: The training continues, but the result may be useless.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#loss-diverging
- name: 'TunemeshLossDiverging: is silent'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="THROUGHPUT_COLLAPSE"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshLossDiverging
- name: 'TunemeshTrainingStalled: fires on THROUGHPUT_COLLAPSE'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="THROUGHPUT_COLLAPSE"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshTrainingStalled
    exp_alerts:
    - exp_labels:
        job_id: j1
        code: THROUGHPUT_COLLAPSE
        severity: warning
      exp_annotations:
        summary: 'The training of job j1 has almost stopped: THROUGHPUT_COLLAPSE'
        description: Usual causes are another program on the node, swapping, or a GPU that is throttled because it is too hot.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#training-stalled
- name: 'TunemeshTrainingStalled: fires on STEP_STALLED'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="STEP_STALLED"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshTrainingStalled
    exp_alerts:
    - exp_labels:
        job_id: j1
        code: STEP_STALLED
        severity: warning
      exp_annotations:
        summary: 'The training of job j1 has almost stopped: STEP_STALLED'
        description: Usual causes are another program on the node, swapping, or a GPU that is throttled because it is too hot.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#training-stalled
- name: 'TunemeshTrainingStalled: is silent'
  interval: 15s
  input_series:
  - series: training_divergence{job_id="j1",code="LOSS_FLAT"}
    values: 1x10
  alert_rule_test:
  - eval_time: 1m
    alertname: TunemeshTrainingStalled
- name: 'TunemeshNodeDiskFull: fires'
  interval: 15s
  input_series:
  - series: node_disk_free_bytes{instance="ws1"}
    values: 1e9x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshNodeDiskFull
    exp_alerts:
    - exp_labels:
        instance: ws1
        severity: critical
      exp_annotations:
        summary: The node ws1 has only 1GB of free disk space
        description: Stages that need more wait for another node. When the disk is full, event lines are lost.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#node-disk-full
  - eval_time: 30s
    alertname: TunemeshNodeDiskFull
- name: 'TunemeshNodeDiskFull: is silent'
  interval: 15s
  input_series:
  - series: node_disk_free_bytes{instance="ws1"}
    values: 9e9x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshNodeDiskFull
- name: 'TunemeshSpoolFull: fires'
  interval: 15s
  input_series:
  - series: spool_pending_max_bytes{instance="ws1"}
    values: 76x40
  - series: spool_limit_bytes{instance="ws1"}
    values: 100x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshSpoolFull
    exp_alerts:
    - exp_labels:
        instance: ws1
        severity: critical
      exp_annotations:
        summary: The event lines of a stage on ws1 have nearly reached their limit
        description: At the limit, the agent drops lines and writes a gap event that lists them.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#spool-full
  - eval_time: 30s
    alertname: TunemeshSpoolFull
- name: 'TunemeshSpoolFull: is silent'
  interval: 15s
  input_series:
  - series: spool_bytes{instance="ws1"}
    values: 500x40
  - series: spool_pending_max_bytes{instance="ws1"}
    values: 10x40
  - series: spool_limit_bytes{instance="ws1"}
    values: 100x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshSpoolFull
- name: 'TunemeshEventsNotShipped: fires'
  interval: 15s
  input_series:
  - series: spool_pending_bytes{instance="ws1"}
    values: 104857600x40
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshEventsNotShipped
    exp_alerts:
    - exp_labels:
        instance: ws1
        severity: warning
      exp_annotations:
        summary: ws1 has 100MiB of event lines that the control plane has not acknowledged
        description: Its stages print more than its connection or the event log can handle.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#events-not-shipped
  - eval_time: 3m
    alertname: TunemeshEventsNotShipped
- name: 'TunemeshEventsNotShipped: is silent'
  interval: 15s
  input_series:
  - series: spool_pending_bytes{instance="ws1"}
    values: 1000x40
  alert_rule_test:
  - eval_time: 8m
    alertname: TunemeshEventsNotShipped
- name: 'TunemeshEventLag: fires'
  interval: 15s
  input_series:
  - series: tunemesh:event_lag_seconds:p99_5m
    values: 60x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshEventLag
    exp_alerts:
    - exp_labels:
        severity: warning
      exp_annotations:
        summary: Events arrive 1m 0s late
        description: The event log or the connection of an agent is slow. Nothing is lost, because the agents store the lines.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#event-lag
  - eval_time: 1m
    alertname: TunemeshEventLag
- name: 'TunemeshEventLag: is silent'
  interval: 15s
  input_series:
  - series: tunemesh:event_lag_seconds:p99_5m
    values: 0.02x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshEventLag
- name: 'TunemeshNodeUnheard: fires'
  interval: 15s
  input_series:
  - series: agent_heartbeat_age_seconds{instance="ws1"}
    values: 90x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshNodeUnheard
    exp_alerts:
    - exp_labels:
        instance: ws1
        severity: warning
      exp_annotations:
        summary: No heartbeat of ws1 was acknowledged for 1m 30s
        description: Prometheus can reach the node, but the node cannot reach any server of the control plane.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#node-unheard
  - eval_time: 30s
    alertname: TunemeshNodeUnheard
- name: 'TunemeshNodeUnheard: is silent'
  interval: 15s
  input_series:
  - series: agent_heartbeat_age_seconds{instance="ws1"}
    values: 3x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshNodeUnheard
- name: 'TunemeshGPUHot: fires'
  interval: 15s
  input_series:
  - series: gpu_temperature_celsius{instance="ws1",gpu_id="0"}
    values: 91x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshGPUHot
    exp_alerts:
    - exp_labels:
        instance: ws1
        gpu_id: '0'
        severity: warning
      exp_annotations:
        summary: GPU 0 of ws1 is at 91 degrees Celsius
        description: Most GPUs are throttled near 90 degrees.
        runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#gpu-hot
  - eval_time: 1m
    alertname: TunemeshGPUHot
- name: 'TunemeshGPUHot: is silent'
  interval: 15s
  input_series:
  - series: gpu_temperature_celsius{instance="ws1",gpu_id="0"}
    values: 71x40
  alert_rule_test:
  - eval_time: 5m
    alertname: TunemeshGPUHot
