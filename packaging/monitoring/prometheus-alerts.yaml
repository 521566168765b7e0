# Alert rules of Quorate for Prometheus. docs/howto/metrics.md says how to use them, and what to do after each alert.
#
# Only one node describes the cluster (quorate_cluster_*). After the coordinator has changed, two nodes may do so for one
# interval. Therefore the rules use `max by`.
groups:
  - name: quorate
    rules:
      - alert: QuorateGroupNotAvailable
        expr: max by (cluster, group) (quorate_cluster_group_available) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Group {{ $labels.group }} does not work, although it should be online.
          next_step: See the reasons with "quorate explain group {{ $labels.group }}".

      - alert: QuorateNoQuorum
        expr: max by (cluster) (quorate_cluster_has_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no majority of its voters. Its groups are suspended or stopped, and nobody can change it.
          next_step: See which nodes are missing with "quorate status" on a node, and start them.

      - alert: QuorateNoFurtherLoss
        expr: >-
          max by (cluster) (quorate_cluster_further_losses) == 0
          and max by (cluster) (quorate_cluster_voters_up) < max by (cluster) (quorate_cluster_voters)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A voter is down, and the cluster does not survive the loss of another one.
          next_step: See which voter is down with "quorate quorum show", and start it.

      - alert: QuorateNodeDown
        expr: max by (cluster, node) (quorate_cluster_node_state{state=~"down|joining|in_quarantine"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} does not take part in the cluster.
          next_step: See the reasons with "quorate explain node {{ $labels.node }}".

      - alert: QuorateNodeWithoutMetrics
        expr: up{job="quorate"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Prometheus gets no metrics from {{ $labels.instance }}.
          next_step: >-
            See the reason on the page "Targets" of Prometheus. If the node is up, check the certificate of Prometheus with
            "quorate user list".

      - alert: QuorateFailover
        expr: sum by (cluster, cause) (increase(quorate_failovers_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: Groups failed over in the last 15 minutes ({{ $labels.cause }}).
          next_step: See what happened with "quorate incident show".

      - alert: QuorateResourceRestartsOften
        expr: sum by (cluster, group, resource) (increase(quorate_resource_restarts_total[1h])) > 2.5
        labels: {severity: warning}
        annotations:
          summary: Resource {{ $labels.group }}/{{ $labels.resource }} has failed and started again several times in the last hour.
          next_step: See its last failure with "quorate resource show {{ $labels.group }}/{{ $labels.resource }}".

      - alert: QuorateCommitsWait
        expr: max by (cluster, group) (quorate_cluster_commits_wait) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Commits in group {{ $labels.group }} wait, because too few replicas follow the primary.
          next_step: See what helps with "quorate explain group {{ $labels.group }}".

      - alert: QuorateReplicaStalled
        expr: max by (cluster, group, node) (quorate_cluster_replica_state{state="stalled"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The replica of group {{ $labels.group }} on node {{ $labels.node }} makes no progress.
          next_step: See the reason with "quorate replica list {{ $labels.group }}".

      - alert: QuorateReplicaDiverged
        expr: max by (cluster, group, node) (quorate_cluster_replica_state{state="diverged"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The replica of group {{ $labels.group }} on node {{ $labels.node }} may have changes that the primary lacks.
          next_step: Save what you need, then run "quorate replica rebuild {{ $labels.group }} --node {{ $labels.node }}".

      - alert: QuorateReplicaLags
        # A stalled replica and a node that is down have other alerts.
        expr: >-
          (max by (cluster, group, node) (quorate_cluster_replica_lag_seconds) >= 60
          or max by (cluster, group, node) (quorate_cluster_replica_lag_bytes) >= 128 * 1024 * 1024)
          unless max by (cluster, group, node) (quorate_cluster_replica_state{state=~"stalled|node_down"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The replica of group {{ $labels.group }} on node {{ $labels.node }} is far behind the primary.
          next_step: Watch it with "quorate replica list {{ $labels.group }}". Check its disk and its long queries.

      - alert: QuorateHeartbeatsLost
        # Nothing arrives from a node that is down. That is another alert.
        expr: >-
          max by (cluster, network) (quorate_path_heartbeat_loss_ratio
          and on (cluster, instance, peer) max by (cluster, instance, peer) (quorate_path_works) == 1) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: On network {{ $labels.network }}, up to {{ $value | humanizePercentage }} of the heartbeats are lost.
          next_step: >-
            See between which nodes with "quorate network list --matrix". Then check the cables, ports and switches there.

      - alert: QuorateDatabaseSlow
        expr: >-
          sum by (cluster, operation) (rate(quorate_store_request_duration_seconds_sum[5m]))
          / sum by (cluster, operation) (rate(quorate_store_request_duration_seconds_count[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster database needs {{ $value | humanizeDuration }} for a {{ $labels.operation }}.
          next_step: Find out what keeps the disks of the voters busy, and move it to another disk.

      - alert: QuorateLeaseShort
        expr: >-
          quorate_node_lease_lowest_remaining_seconds / quorate_node_lease_duration_seconds
          * on (cluster, instance) group_left (node) quorate_node_info < 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} renews its lease late. If the lease expires, the node ends its groups.
          next_step: Check the load of this machine, and the heartbeats with "quorate network list --matrix".

      - alert: QuorateBackupMissing
        expr: >-
          (max by (cluster) (quorate_cluster_backup_failures) > 0
          or time() - max by (cluster) (quorate_cluster_last_backup_timestamp_seconds)
          > 2 * max by (cluster) (quorate_cluster_backup_interval_seconds) + 300)
          and max by (cluster) (quorate_cluster_backup_interval_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The scheduled backups of the cluster fail, or are late.
          next_step: See the reason with "quorate status".

      - alert: QuorateStandbyNotReady
        expr: max by (cluster, group) (quorate_cluster_group_unready_nodes) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} would not start on one of its nodes.
          next_step: See the reason with "quorate validate --group {{ $labels.group }}".

      - alert: QuorateConfigurationDrift
        expr: max by (cluster, group) (quorate_cluster_group_drift) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Files or packages of group {{ $labels.group }} differ between its nodes.
          next_step: See the differences with "quorate validate --group {{ $labels.group }}".

      - alert: QuoratePostgresqlBackupFails
        expr: max by (cluster, group) (quorate_cluster_postgresql_backup_problem) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The backups of group {{ $labels.group }} have a problem.
          next_step: See the reason with "quorate status".

      - alert: QuoratePostgresqlBackupOld
        expr: time() - max by (cluster, group) (quorate_cluster_postgresql_backup_timestamp_seconds != 0) > 8 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} has no backup from the last eight days.
          next_step: Make one with "quorate postgresql backup {{ $labels.group }}".

      - alert: QuoratePostgresqlNotVerified
        expr: time() - max by (cluster, group) (quorate_cluster_postgresql_verified_timestamp_seconds) > 32 * 86400
        for: 1h
        labels: {severity: info}
        annotations:
          summary: No backup of group {{ $labels.group }} was verified in the last 32 days.
          next_step: Run "quorate postgresql backup --verify {{ $labels.group }}", and set verify_schedule.

      - alert: QuorateUpgradeNotFinished
        expr: min by (cluster) (quorate_node_release) > max by (cluster) (quorate_cluster_functional_level)
        for: 1h
        labels: {severity: info}
        annotations:
          summary: All nodes run a newer release, but the cluster does not use its new features yet.
          next_step: Finish the upgrade with "quorate cluster upgrade-level".
