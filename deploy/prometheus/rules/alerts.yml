# Alerts for the administrator. docs/runbook.md says for each one what to look at and what to do.
groups:
  - name: tunemesh-controlplane
    rules:
      - alert: TunemeshServerDown
        # Read replicas are stopped by an autoscaler, which is no fault.
        expr: up{job="tunemesh", replica!="true"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The server {{ $labels.instance }} does not respond"
          description: "The others continue while most of them run."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-down
      - alert: TunemeshLeaderMissing
        expr: sum(raft_leader) == 0 or absent(raft_leader)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The control plane has no leader
          description: "No stage is placed, and every request that would change something fails. Running stages continue."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#leader-missing
      - alert: TunemeshServerBehind
        expr: raft_last_contact_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not heard from the leader for {{ $value | humanizeDuration }}"
          description: "If more servers fail, the cluster can lose its majority."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-behind
      - alert: TunemeshElectionsRepeat
        expr: max(changes(raft_term[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The control plane elected a leader {{ $value }} times in 15 minutes"
          description: "The usual cause is a server with a slow disk or network."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#elections-repeat
      - alert: TunemeshAPIErrors
        expr: tunemesh:api_errors:ratio5m > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the API requests fail with a server error"
          description: "The metric api_requests_total shows their endpoints and status codes."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#api-errors
      - alert: TunemeshServerDiskFilling
        expr: server_disk_free_bytes / server_disk_size_bytes < 0.1 and server_disk_free_bytes < 20e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the disk of the server {{ $labels.instance }} is free"
          description: "Below 5% and 1 GiB, the server refuses every request that would change something."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#server-disk-filling
      - alert: TunemeshCertificateExpires
        expr: certificate_expiry_timestamp_seconds - time() < 20 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the server {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Servers renew their certificates 30 days before they expire. This one could not."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#certificate-expires

  - name: tunemesh-stores
    rules:
      - alert: TunemeshObjectStoreAway
        expr: object_store_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store"
          description: "New stages and uploads wait. Running stages continue."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#object-store-away
      - alert: TunemeshRedisAway
        expr: redis_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the Redis of the event log"
          description: "Until it is back, agents store event lines on disk, and live logs show nothing new."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#redis-away
      - alert: TunemeshBucketGrows
        expr: tunemesh:bucket_usage_bytes - min_over_time(tunemesh:bucket_usage_bytes[1d]) > 200e9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The bucket {{ $labels.bucket }} has grown by {{ $value | humanize }}B within a day"
          description: "Nothing is deleted from the object store unless somebody asks for it."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#bucket-grows
      - alert: TunemeshBackupOld
        expr: time() - max(tunemesh_backup_last_success_timestamp_seconds) > 2 * max(tunemesh_backup_interval_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ if gt $value 1e9 }}There has never been a backup{{ else }}The last backup is {{ $value | humanizeDuration }} old{{ end }}"
          description: "The last two scheduled backups have failed."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#backup-old

  - name: tunemesh-mesh
    rules:
      - alert: TunemeshNodesSilent
        expr: max(nodes_silent) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Nodes without a heartbeat for 10 minutes: {{ $value }}"
          description: "Their stages continue elsewhere from the last checkpoint."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#nodes-silent
      - alert: TunemeshAttemptsLost
        expr: sum(increase(attempts_lost_total[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Attempts that were lost with their node: {{ $value | printf \"%.0f\" }}"
          description: "Their stages are tried again from the last checkpoint."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#attempts-lost
      - alert: TunemeshQueueStuck
        # A long queue is normal while nodes are busy. It is stuck if nothing runs, or if somebody has
        # waited for half a day.
        expr: (max by (queue) (queue_oldest_wait_seconds) > 0 and on () sum(attempts_running) == 0) or max by (queue) (queue_oldest_wait_seconds) > 43200
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.queue }} does not move: a stage has waited for {{ $value | humanizeDuration }}"
          description: "No node is suitable, or something holds all stages back."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#queue-stuck
      - alert: TunemeshDeadLetters
        expr: max(dead_letters) - min(min_over_time(dead_letters[1h])) >= 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} stages have failed for good within an hour"
          description: "They have used up their attempts. A single one is usually a mistake in a job; several often have a common cause."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#dead-letters

  - name: tunemesh-training
    rules:
      - alert: TunemeshLossNotANumber
        expr: training_divergence{code="DIVERGED"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The loss of job {{ $labels.job_id }} is not a finite number"
          description: "The last good checkpoint is kept."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#loss-not-a-number
      - alert: TunemeshLossDiverging
        expr: training_divergence{code=~"LOSS_EXPLODING|LOSS_FLAT"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The loss of job {{ $labels.job_id }} develops badly: {{ $labels.code }}"
          description: "The training continues, but the result may be useless."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#loss-diverging
      - alert: TunemeshTrainingStalled
        expr: training_divergence{code=~"THROUGHPUT_COLLAPSE|STEP_STALLED"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The training of job {{ $labels.job_id }} has almost stopped: {{ $labels.code }}"
          description: "Usual causes are another program on the node, swapping, or a GPU that is throttled because it is too hot."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#training-stalled

  - name: tunemesh-nodes
    rules:
      - alert: TunemeshNodeDiskFull
        expr: node_disk_free_bytes < 2e9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node {{ $labels.instance }} has only {{ $value | humanize }}B of free disk space"
          description: "Stages that need more wait for another node. When the disk is full, event lines are lost."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#node-disk-full
      - alert: TunemeshSpoolFull
        # The limit holds for each attempt. An agent that reaches it drops a quarter of the lines.
        expr: spool_limit_bytes > 0 and spool_pending_max_bytes / spool_limit_bytes > 0.7
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The event lines of a stage on {{ $labels.instance }} have nearly reached their limit"
          description: "At the limit, the agent drops lines and writes a gap event that lists them."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#spool-full
      - alert: TunemeshEventsNotShipped
        expr: spool_pending_bytes > 50e6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of event lines that the control plane has not acknowledged"
          description: "Its stages print more than its connection or the event log can handle."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#events-not-shipped
      - alert: TunemeshEventLag
        expr: tunemesh:event_lag_seconds:p99_5m > 30
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Events arrive {{ $value | humanizeDuration }} late"
          description: "The event log or the connection of an agent is slow. Nothing is lost, because the agents store the lines."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#event-lag
      - alert: TunemeshNodeUnheard
        expr: agent_heartbeat_age_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "No heartbeat of {{ $labels.instance }} was acknowledged for {{ $value | humanizeDuration }}"
          description: "Prometheus can reach the node, but the node cannot reach any server of the control plane."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#node-unheard
      - alert: TunemeshGPUHot
        expr: gpu_temperature_celsius > 85
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "GPU {{ $labels.gpu_id }} of {{ $labels.instance }} is at {{ $value }} degrees Celsius"
          description: "Most GPUs are throttled near 90 degrees."
          runbook_url: https://github.com/tunemesh/tunemesh/blob/main/docs/runbook.md#gpu-hot
