# Alerts for Prometheus. It reads them by `rule_files: [sherd.rules.yml]`, and the nodes in a job called `sherd`.
groups:
  - name: sherd
    rules:
      - alert: SherdShardWithoutLeader
        expr: sum by (job, shard) (sherd_raft_role{role="leader"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Shard {{ $labels.shard }} has no leader
          description: Its keys can neither be read nor written. A majority of its replicas has to run and to be connected.
      - alert: SherdReplicaStopped
        expr: sherd_raft_stopped == 1
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has stopped
          description: Its data is damaged. `sherd status` says how; the other replicas serve the shard.
      - alert: SherdReplicaDamaged
        expr: sherd_replica_damaged == 1
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has damaged rows
          description: It votes and does not serve, and has not been made anew. `sherd status` says what that waits for.
      - alert: SherdDiskDamages
        expr: increase(sherd_damaged_replicas_cleared_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: Rows on the disk of {{ $labels.instance }} were damaged
          description: The replicas were made anew from the others. Look after the disk, its cable and the memory.
      - alert: SherdDiskFull
        expr: sherd_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: Writes that add data are refused where the node leads. Free some space.
      - alert: SherdDiskFillsUp
        expr: sherd_disk_free_bytes < 1073741824 or predict_linear(sherd_disk_free_bytes[6h], 86400) < 134217728
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will soon be full
          description: Less than 1 GiB is free, or it will be full within a day. Below 128 MiB writes that add data are refused.
      - alert: SherdNodeDown
        expr: up{job="sherd"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: While it is away, one more node that fails may stop shards.
      - alert: SherdNodeNotReady
        expr: sherd_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "`sherd status` says why. Restart no other node before it is ready."
      - alert: SherdReplicaBehind
        expr: sherd_raft_behind_entries > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} does not keep up
          description: It is {{ $value }} entries behind. Its disk or its link to the other nodes is too slow.
      - alert: SherdNodesNotConnected
        # Of a node that is down itself, SherdNodeDown tells.
        expr: sherd_peer_up == 0 and on (job, peer) label_replace(sherd_info, "peer", "$1", "node", "(.*)")
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no connection with {{ $labels.peer }}"
          description: Both run. The network, a firewall or their certificates keep them apart.
      - alert: SherdClockOff
        expr: abs(sherd_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off
          description: Beyond 5 s the node leads no shard. Check its time service.
      - alert: SherdLogSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(sherd_log_sync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is slow
          description: One write to the log in a hundred takes more than {{ $value | humanizeDuration }}, and all writes wait for the log.
      - alert: SherdConnectionsRefused
        expr: increase(sherd_connections_rejected_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses connections"
          description: There are as many as `maxclients` allows.
      - alert: SherdCertificateExpires
        expr: sherd_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} for {{ $labels.ports }} ends in {{ $value | humanizeDuration }}
          description: Replace its file, and send the node SIGHUP.
