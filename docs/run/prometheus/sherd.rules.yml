# Prometheus alerting rules. Load them with `rule_files: [sherd.rules.yml]`, and scrape the nodes in a job named `sherd`,
# or give their targets the label `app="sherd"`, as the Helm chart does.
#
# Nodes belong to one cluster if they report the same id, and their targets agree in `job`, `namespace` and `cluster`.
# The id alone is not enough, because a copy of a cluster file or of Helm values gives the same one.
groups:
  - name: sherd
    rules:
      # The name and cluster id of each target. They are remembered while it is down, and for 15 minutes after it is gone.
      - record: sherd:node:id
        expr: >-
          topk by (job, namespace, cluster, instance) (1,
            group by (job, namespace, cluster, instance, node, cluster_id) (sherd_info)
            or on (job, namespace, cluster, instance) (sherd:node:id and on (job, namespace, cluster, instance) (up or last_over_time(sherd_info[15m])))
          )
      # Gives each target the label `sherd_cluster`, such as prod/db-sherd-nodes/5712bdbe. Every rule that combines nodes joins it.
      - record: sherd:node:cluster
        expr: >-
          group by (job, namespace, cluster, instance, node, sherd_cluster) (label_replace(label_join(label_replace(
            sherd:node:id,
            "id", "$1", "cluster_id", "(.{8}).*"),
            "sherd_cluster", "/", "cluster", "namespace", "job", "id"),
            "sherd_cluster", "$1", "sherd_cluster", "/*(.*?)/?"))
      - alert: SherdShardWithoutLeader
        expr: >-
          sum by (job, namespace, cluster, sherd_cluster, shard) (
            sherd_raft_role{role="leader"}
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.sherd_cluster }} has no leader
          description: The shard's keys cannot be read or written. A quorum of its replicas must be running and connected. If their nodes are lost for good, see `sherd cluster recover`.
      - alert: SherdRequestsStalled
        expr: >-
          max by (job, namespace, cluster, sherd_cluster, shard) (
            max_over_time(sherd_shard_stalled[1m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Requests to shard {{ $labels.shard }} of {{ $labels.sherd_cluster }} keep waiting or timing out
          description: Run `sherd status`, and check the disk, CPU and network of the shard's leader (docs/guide/runbook.md#requests-are-slow-or-stuck).
      - alert: SherdQuorumInOnePlace
        # The range bridges a change of leader.
        expr: >-
          count without (shard) (max by (job, namespace, cluster, sherd_cluster, domain, shard) (
            max_over_time(sherd_shard_at_risk{cause="placement"}[2m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A single {{ $labels.domain }} holds the quorum of {{ $value }} shards of {{ $labels.sherd_cluster }}
          description: Its loss can lose acknowledged writes. `sherd status` names the shards (docs/guide/runbook.md#one-failure-would-cost-a-quorum).
      - alert: SherdRedundancyLost
        expr: >-
          count without (shard) (max by (job, namespace, cluster, sherd_cluster, domain, shard) (
            max_over_time(sherd_shard_at_risk{cause="outage"}[2m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} shards of {{ $labels.sherd_cluster }} would not survive the loss of another {{ $labels.domain }}"
          description: Start or replace the nodes that are down. `sherd status` names the shards (docs/guide/runbook.md#one-failure-would-cost-a-quorum).
      - alert: SherdReplicaStopped
        expr: sherd_raft_stopped == 1
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has stopped
          description: The replica's data is corrupt, its history has split, or it cannot apply a log entry. Run `sherd status` for details.
      - alert: SherdHistorySplit
        expr: sherd_replica_diverged == 1
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has writes that its group lacks
          description: Keep this node's directory, which may have their only copy. Save both sides, and choose one (docs/run/verify.md).
      - alert: SherdCommandFails
        expr: sherd_replica_failed_command == 1
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has stopped before a failing command
          description: The replica is rebuilt if another one has applied the command. Otherwise the shard is down until you run `sherd cluster resume`. `sherd status` names the command.
      - alert: SherdReplicaDamaged
        expr: sherd_replica_damaged == 1
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has corrupt rows
          description: The replica votes but serves no requests, and has not been rebuilt yet. `sherd status` shows what the rebuild is waiting for.
      - alert: SherdDiskDamages
        expr: increase(sherd_damaged_replicas_cleared_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: Corrupt rows were found on the disk of {{ $labels.instance }}
          description: The affected replicas were removed to be rebuilt from the other nodes. Check the disk, its cable and the memory.
      - alert: SherdDiskStuck
        expr: sherd_disk_stuck == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is stuck
          description: A disk operation does not complete. The node is not ready, and other nodes lead where they can. Check the disk and the kernel's log.
      - alert: SherdDiskSlow
        expr: max_over_time(sherd_disk_slow[2m]) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is slow
          description: Other nodes lead where they can. Check the disk for errors, throttling and other programs' work.
      - alert: SherdNetworkUnstable
        expr: max_over_time(sherd_network_unstable[2m]) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The links from {{ $labels.instance }} to a quorum are unstable
          description: Other nodes lead where they can. Check the node's network for outages, packet loss and a wrong MTU.
      - alert: SherdDiskFull
        expr: sherd_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: The shards that this node leads reject writes that add data. Free some disk space.
      - alert: SherdDiskFillsUp
        expr: sherd_disk_free_bytes < 1073741824 or predict_linear(sherd_disk_free_bytes[6h], 86400) < 134217728
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will soon be full
          description: Less than 1 GiB is free, or the disk will be full within a day. Below 128 MiB, writes that add data are rejected.
      - alert: SherdDataFull
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            max_over_time(sherd_data_full[5m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) == 1
        labels: { severity: critical }
        annotations:
          summary: The data of {{ $labels.sherd_cluster }} has reached its ceiling
          description: Writes that add data fail with OOM. Delete keys, or raise `max-data-size`.
      - alert: SherdDataFillsUp
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            sherd_data_size_bytes / ignoring (policy) (sherd_max_data_size_bytes{policy="noeviction"} > 0)
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The data of {{ $labels.sherd_cluster }} is at {{ $value | humanizePercentage }} of its ceiling
          description: Above `max-data-size`, writes that add data will fail with OOM.
      - alert: SherdNodeDown
        expr: up{job="sherd"} == 0 or up{app="sherd"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is down or unreachable"
          description: If another node fails while this one is down, shards may lose their quorum.
      - alert: SherdNodeMissing
        # A pod that cannot be scheduled has no address. It is then no target, and SherdNodeDown cannot report it.
        # The last line covers a pod that has been down since it got its address.
        expr: >-
          max by (job, namespace, cluster, sherd_cluster, peer) (
            sherd_peer_up
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) == 0
          unless on (sherd_cluster, peer) label_replace(sherd:node:cluster and on (job, namespace, cluster, instance) (up or sherd_info), "peer", "$1", "node", "(.*)")
          unless on (job, namespace, cluster, peer) label_replace(up == 0, "peer", "$1", "pod", "(.*)")
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Neither Prometheus nor any node of {{ $labels.sherd_cluster }} is connected to {{ $labels.peer }}
          description: If another node fails while this one is down, shards may lose their quorum.
      - alert: SherdNodeNotReady
        expr: sherd_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "`sherd status` shows the reason. Do not restart another node until this one is ready."
      - alert: SherdReplicaBehind
        expr: sherd_raft_behind_entries > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is lagging
          description: The replica is {{ $value }} entries behind its leader. Unless `sherd status` shows a copy, the node's disk or network is too slow.
      - alert: SherdCopyRestarted
        # The second part covers a node that has counted a restart before its first scrape.
        expr: >-
          increase(sherd_copy_restarts_total[30m]) > 0
          or (sherd_copy_restarts_total > 0 unless last_over_time(sherd_copy_restarts_total[1h] offset 30m))
        labels: { severity: warning }
        annotations:
          summary: A copy from or to {{ $labels.instance }} has begun again ({{ $labels.cause }})
          description: Run `sherd events --kind copy-restarted` (docs/guide/runbook.md#a-copy-is-slow-or-begins-again).
      - alert: SherdCopyImpossible
        expr: max_over_time(sherd_copy_impossible[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} lacks the room for a copy, or leads a replica that is too slow to catch up"
          description: Run `sherd status`, which says what is missing (docs/guide/runbook.md#a-copy-is-slow-or-begins-again).
      - alert: SherdCopySlowsWrites
        expr: max_over_time(sherd_copy_slows_writes[1m]) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} slows writes so that a replica can catch up"
          description: Run `sherd status`, which shows the remaining time (docs/guide/runbook.md#a-copy-is-slow-or-begins-again).
      - alert: SherdNodesNotConnected
        # This matches only peers that are running. SherdNodeDown reports the others.
        expr: >-
          (sherd_peer_up == 0) * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          and on (sherd_cluster, peer) label_replace(sherd:node:cluster and on (job, namespace, cluster, instance) sherd_info, "peer", "$1", "node", "(.*)")
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not connected to {{ $labels.peer }}"
          description: Both nodes are running. Check the network, firewalls and the nodes' certificates.
      - alert: SherdLinkDegraded
        # The range bridges the moments in which a relayed link is down.
        expr: max_over_time(sherd_peer_relayed[1m]) == 1 or max_over_time(sherd_peer_unstable[1m]) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The link from {{ $labels.instance }} to {{ $labels.peer }} is relayed or unstable
          description: Run `sherd status` before you stop a node, because a quorum may depend on a relay (docs/guide/runbook.md#a-link-is-broken-relayed-or-unstable).
      - alert: SherdBatchStuck
        expr: sherd_batch_locks_held_seconds > 10 and ignoring (role) sherd_raft_role{role="leader"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: A cross-shard transaction has locked keys in shard {{ $labels.shard }} for {{ $value | humanizeDuration }}
          description: Commands on those keys wait or fail until the coordinator has a leader that can reach the shard. Run `sherd status`.
      - alert: SherdIndexFailed
        # The range bridges the attempts to rebuild the index.
        expr: max_over_time(sherd_index_failed_replicas[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The index {{ $labels.index }} has failed on {{ $labels.instance }}
          description: Other nodes lead where they can. Run `sherd events --kind index-failed` (docs/guide/runbook.md#searches-fail).
      - alert: SherdSearchesFail
        expr: sherd_indexes_ready == 0 and ignoring (role) sherd_raft_role{role="leader"} == 1
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The leader of shard {{ $labels.shard }} on {{ $labels.instance }} cannot answer the searches of an index
          description: That is expected while a new index on much data is built. `sherd status` shows the progress (docs/guide/runbook.md#searches-fail).
      - alert: SherdExpirySuspended
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            sherd_expiry_suspended_databases
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 0
          unless on (sherd_cluster) sherd_standby_lag_seconds * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Keys of {{ $labels.sherd_cluster }} do not expire, because a migration is not finished
          description: Run `sherd copy --finish`, or run `sherd import` again. If the migration was abandoned, send SHERD.EXPIRY RESUME.
      - alert: SherdBackupOld
        expr: >-
          min by (job, namespace, cluster, sherd_cluster) (
            sherd_last_backup_age_seconds
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 26 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The latest backup of {{ $labels.sherd_cluster }} is {{ $value | humanizeDuration }} old
          description: The daily backup has failed or has not run. See `journalctl --unit sherd-backup` on the host that makes it.
      - alert: SherdBackupMissing
        expr: >-
          count by (job, namespace, cluster, sherd_cluster) (
            sherd_info
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          )
          unless on (sherd_cluster) sherd_last_backup_age_seconds * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.sherd_cluster }} has never had a backup"
          description: Schedule `sherd backup`, or report other backups with SHERD.LASTBACKUP.
      - alert: SherdArchiveBehind
        expr: >-
          time() - max by (job, namespace, cluster, sherd_cluster) (
            max_over_time(sherd_archive_restorable_timestamp_seconds[10m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The continuous backup of {{ $labels.sherd_cluster }} is more than 5 minutes behind
          description: Read the output of `sherd backup --follow`. It may have stopped, or may still be copying a base. If it was ended on purpose, send SHERD.ARCHIVE FORGET.
      # A single archiver also waits for some seconds after a crash, so only a wait of 3 minutes shows a second one.
      - alert: SherdArchiverAlone
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            sherd_archivers{state="waiting"}
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) == 0
          and on (sherd_cluster)
          max_over_time(min_over_time(sherd_archivers{state="waiting"}[3m])[7d:3m])
          * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: No second archiver of {{ $labels.sherd_cluster }} can take over
          description: An archiver has stopped, or may not write to the destination. See `journalctl --unit sherd-archive` on both hosts. If you have removed one on purpose, the alert ends after a week.
      - alert: SherdStandbyBehind
        expr: >-
          min by (job, namespace, cluster, sherd_cluster) (
            sherd_standby_lag_seconds
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 120
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The standby {{ $labels.sherd_cluster }} is more than 2 minutes behind its source
          description: Read the output of `sherd restore --follow` and of the source's `sherd backup --follow`. One of them may have stopped, or the initial load may still be running.
      - alert: SherdReplicaMismatch
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            sherd_replica_mismatches
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Replicas of {{ $labels.sherd_cluster }} have differed, so clients and backups may have read wrong values
          description: "`sherd cluster verify --list` names the keys. The alert lasts until `sherd cluster verify --acknowledge`."
      - alert: SherdReplicaCheckOld
        expr: >-
          max by (job, namespace, cluster, sherd_cluster) (
            sherd_replica_check_age_seconds
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 3 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A shard of {{ $labels.sherd_cluster }} has had no complete check of its replicas for {{ $value | humanizeDuration }}
          description: Run `sherd cluster verify`. If it succeeds, see the settings replica-check-interval and replica-check-rate.
      - alert: SherdReplicaCheckMissing
        expr: >-
          count by (job, namespace, cluster, sherd_cluster) (
            sherd_replica_mismatches
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          )
          unless on (sherd_cluster) sherd_replica_check_age_seconds * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
        for: 72h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.sherd_cluster }} has never had a complete check of its replicas"
          description: Run `sherd cluster verify`, which says what is missing.
      - alert: SherdClockOff
        expr: abs(sherd_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}
          description: The node uses the time of the majority. Check NTP on the host.
      - alert: SherdTimeUnknown
        expr: sherd_time_known == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} finds no majority of clocks that agree"
          description: Shards that it leads expire no keys, and refuse relative TTLs and scripts. See `sherd status`, and check NTP.
      - alert: SherdLogTimeAhead
        expr: sherd_log_time_ahead_seconds > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A shard on {{ $labels.instance }} is {{ $value | humanizeDuration }} ahead of the clocks
          description: Keys may have expired early, and TTLs do not work until the shard has set its time back. See `sherd status`.
      - alert: SherdLogSlow
        expr: histogram_quantile(0.99, rate(sherd_log_sync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is slow
          description: The 99th percentile of write-ahead log syncs is {{ $value | humanizeDuration }}. Every write waits for a sync.
      - alert: SherdConnectionsRefused
        expr: increase(sherd_connections_rejected_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting connections"
          description: The number of client connections has reached `maxclients`.
      - alert: SherdLoginsFail
        expr: >-
          sum by (job, namespace, cluster, sherd_cluster) (
            increase(sherd_access_denied_total{reason="auth"}[5m])
            * on (job, namespace, cluster, instance) group_left (sherd_cluster) sherd:node:cluster
          ) > 100
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.sherd_cluster }} has refused {{ $value | humanize }} logins in 5 minutes"
          description: A client has an outdated password, or someone is guessing. `ACL LOG` names the users and addresses (docs/guide/runbook.md#many-logins-fail).
      - alert: SherdCertificateExpires
        # The last line covers the nodes of releases that do not name the certificate.
        expr: >-
          (sherd_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400)
          * ignoring (subject, file) group_left (subject, file) sherd_tls_first_to_expire_info
          or ignoring (subject, file) (sherd_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} for {{ $labels.ports }} expires in {{ $value | humanizeDuration }}
          description: Renew the certificate{{ if $labels.file }} "{{ $labels.subject }}" in {{ $labels.file }}{{ end }}. The node reloads its files within 10 s, or immediately on SIGHUP.
      - alert: SherdCertificateUnusable
        expr: sherd_tls_files_unusable == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The certificate files of {{ $labels.instance }} for {{ $labels.ports }} fail its checks
          description: Correct the file that `sherd status` names before you restart the node.
      - alert: SherdProxyNotReady
        expr: sherd_proxy_ready == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The proxy {{ $labels.instance }} has no node that serves
          description: Its clients' commands wait, and then fail. The proxy's log has the reason (docs/guide/runbook.md#a-proxy-reports-a-problem).
      - alert: SherdProxyOutcomeUnknown
        expr: increase(sherd_proxy_indeterminate_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The proxy {{ $labels.instance }} could not learn the outcome of writes
          description: Its clients got INDETERMINATE. If they sent those writes again, the writes may have taken effect twice (docs/guide/runbook.md#a-proxy-reports-a-problem).
      - alert: SherdProxyClientsTimeOut
        expr: increase(sherd_proxy_abandoned_wait_seconds_total[10m]) >= 0.2
        labels: { severity: warning }
        annotations:
          summary: Clients of the proxy {{ $labels.instance }} have stopped waiting for writes or pops
          description: Resent writes may have run twice, and popped elements may be lost. The proxy's log names clients and their waits. Raise their timeouts (docs/guide/runbook.md#a-proxy-reports-a-problem).
      - alert: SherdProxyAtLimit
        expr: increase(sherd_proxy_connections_rejected_total[5m]) > 0 or increase(sherd_proxy_evicted_clients_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The proxy {{ $labels.instance }} is refusing or disconnecting clients
          description: It has reached `--max-clients`, the limit on open files, or `--buffer-mib` (docs/guide/runbook.md#a-proxy-reports-a-problem).
