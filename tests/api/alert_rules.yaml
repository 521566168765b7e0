# Two clusters for an hour: everything fails in cluster `bad`, and each rule must notice that. Cluster `good` shows
# what must cause no alert. `promtool test rules` reads this file.
rule_files: [../../packaging/monitoring/prometheus-alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{cluster="bad", job="quorate", instance="n9"}', values: 0x70}
      - {series: 'up{cluster="good", job="quorate", instance="n1"}', values: 1x70}
      - {series: 'up{cluster="good", job="another", instance="n1"}', values: 0x70}
      - {series: 'quorate_cluster_group_available{cluster="bad", group="web", instance="n1"}', values: 0x70}
      # n1 was the coordinator until the last minute, and group web is online again on n2
      - {series: 'quorate_cluster_group_available{cluster="good", group="web", instance="n1"}', values: 0x70}
      - {series: 'quorate_cluster_group_available{cluster="good", group="web", instance="n2"}', values: 1x70}
      - {series: 'quorate_cluster_has_quorum{cluster="bad", instance="n1"}', values: 0x70}
      # n1 is cut off from the other nodes, which still have the quorum
      - {series: 'quorate_cluster_has_quorum{cluster="good", instance="n1"}', values: 0x70}
      - {series: 'quorate_cluster_has_quorum{cluster="good", instance="n2"}', values: 1x70}
      - {series: 'quorate_cluster_further_losses{cluster="bad"}', values: 0x70}
      - {series: 'quorate_cluster_voters_up{cluster="bad"}', values: 2x70}
      - {series: 'quorate_cluster_voters{cluster="bad"}', values: 3x70}
      # a cluster of one node can never lose a voter
      - {series: 'quorate_cluster_further_losses{cluster="good"}', values: 0x70}
      - {series: 'quorate_cluster_voters_up{cluster="good"}', values: 1x70}
      - {series: 'quorate_cluster_voters{cluster="good"}', values: 1x70}
      - {series: 'quorate_cluster_node_state{cluster="bad", node="n9", state="down"}', values: 1x70}
      - {series: 'quorate_cluster_node_state{cluster="good", node="n1", state="paused"}', values: 1x70}
      - {series: 'quorate_failovers_total{cluster="bad", cause="node_lost"}', values: 0+1x70}
      - {series: 'quorate_failovers_total{cluster="good", cause="node_lost"}', values: 7x70}
      - {series: 'quorate_resource_restarts_total{cluster="bad", group="web", resource="site"}', values: 0+1x70}
      - {series: 'quorate_resource_restarts_total{cluster="good", group="web", resource="site"}', values: 7x70}
      - {series: 'quorate_path_heartbeat_loss_ratio{cluster="bad", instance="n1", peer="n2", network="a"}', values: 1x70}
      - {series: 'quorate_path_works{cluster="bad", instance="n1", peer="n2", network="a"}', values: 0x70}
      - {series: 'quorate_path_works{cluster="bad", instance="n1", peer="n2", network="b"}', values: 1x70}
      # n2 is down
      - {series: 'quorate_path_heartbeat_loss_ratio{cluster="good", instance="n1", peer="n2", network="a"}', values: 1x70}
      - {series: 'quorate_path_works{cluster="good", instance="n1", peer="n2", network="a"}', values: 0x70}
      - {series: 'quorate_path_heartbeat_loss_ratio{cluster="good", instance="n1", peer="n3", network="a"}', values: 0.02x70}
      - {series: 'quorate_path_works{cluster="good", instance="n1", peer="n3", network="a"}', values: 1x70}
      - {series: 'quorate_store_request_duration_seconds_sum{cluster="bad", operation="read"}', values: 0+30x70}
      - {series: 'quorate_store_request_duration_seconds_count{cluster="bad", operation="read"}', values: 0+60x70}
      - {series: 'quorate_store_request_duration_seconds_sum{cluster="good", operation="read"}', values: 0+1x70}
      - {series: 'quorate_store_request_duration_seconds_count{cluster="good", operation="read"}', values: 0+60x70}
      - {series: 'quorate_node_lease_lowest_remaining_seconds{cluster="bad"}', values: 0.1x70}
      - {series: 'quorate_node_lease_duration_seconds{cluster="bad"}', values: 1.4x70}
      - {series: 'quorate_node_info{cluster="bad", node="n1", version="1"}', values: 1x70}
      - {series: 'quorate_node_info{cluster="good", node="n1", version="1"}', values: 1x70}
      - {series: 'quorate_node_lease_lowest_remaining_seconds{cluster="good"}', values: 1.1x70}
      - {series: 'quorate_node_lease_duration_seconds{cluster="good"}', values: 1.4x70}
      - {series: 'quorate_cluster_backup_interval_seconds{cluster="bad"}', values: 600x70}
      - {series: 'quorate_cluster_last_backup_timestamp_seconds{cluster="bad"}', values: 0x70}
      - {series: 'quorate_cluster_backup_interval_seconds{cluster="fails"}', values: 600x70}
      - {series: 'quorate_cluster_backup_failures{cluster="fails"}', values: 2x70}
      # nobody wants scheduled backups any more
      - {series: 'quorate_cluster_backup_interval_seconds{cluster="good"}', values: 0x70}
      - {series: 'quorate_cluster_last_backup_timestamp_seconds{cluster="good"}', values: 0x70}
      - {series: 'quorate_cluster_backup_failures{cluster="good"}', values: 2x70}
      - {series: 'quorate_node_release{cluster="bad", instance="n1"}', values: 3x70}
      - {series: 'quorate_cluster_functional_level{cluster="bad"}', values: 2x70}
      # only one of two nodes has the newer release
      - {series: 'quorate_node_release{cluster="good", instance="n1"}', values: 3x70}
      - {series: 'quorate_node_release{cluster="good", instance="n2"}', values: 2x70}
      - {series: 'quorate_cluster_functional_level{cluster="good"}', values: 2x70}
      - {series: 'quorate_cluster_commits_wait{cluster="bad", group="db"}', values: 1x70}
      - {series: 'quorate_cluster_commits_wait{cluster="good", group="db"}', values: 0x70}
      - {series: 'quorate_cluster_replica_state{cluster="bad", group="db", node="n2", state="stalled"}', values: 1x70}
      - {series: 'quorate_cluster_replica_state{cluster="bad", group="db", node="n4", state="diverged"}', values: 1x70}
      - {series: 'quorate_cluster_replica_lag_seconds{cluster="bad", group="db", node="n2"}', values: 900x70}
      - {series: 'quorate_cluster_replica_lag_seconds{cluster="bad", group="db", node="n3"}', values: 900x70}
      - {series: 'quorate_cluster_replica_lag_bytes{cluster="good", group="db", node="n2"}', values: 4096x70}
      - {series: 'quorate_cluster_postgresql_backup_problem{cluster="bad", group="db"}', values: 1x70}
      - {series: 'quorate_cluster_postgresql_backup_problem{cluster="good", group="db"}', values: 0x70}
      - {series: 'quorate_cluster_postgresql_backup_timestamp_seconds{cluster="bad", group="db"}', values: -800000x70}
      - {series: 'quorate_cluster_postgresql_backup_timestamp_seconds{cluster="good", group="db"}', values: -620000x70}
      - {series: 'quorate_cluster_postgresql_verified_timestamp_seconds{cluster="bad", group="db"}', values: -3000000x70}
      - {series: 'quorate_cluster_postgresql_verified_timestamp_seconds{cluster="good", group="db"}', values: -700000x70}
      - {series: 'quorate_cluster_group_unready_nodes{cluster="bad", group="web"}', values: 1x70}
      # somebody has installed a package on one node after the other, in ten minutes
      - {series: 'quorate_cluster_group_unready_nodes{cluster="good", group="web"}', values: 0x55 1x10}
      - {series: 'quorate_cluster_group_drift{cluster="bad", group="web"}', values: 1x70}
      - {series: 'quorate_cluster_group_drift{cluster="good", group="web"}', values: 0x70}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="QuorateBackupMissing", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateBackupMissing", cluster="fails"}', value: 1}
          - {labels: '{alertname="QuorateCommitsWait", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateConfigurationDrift", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateDatabaseSlow", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateFailover", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateGroupNotAvailable", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateHeartbeatsLost", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateLeaseShort", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateNoFurtherLoss", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateNoQuorum", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateNodeDown", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateNodeWithoutMetrics", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuoratePostgresqlBackupFails", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuoratePostgresqlBackupOld", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuoratePostgresqlNotVerified", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateReplicaDiverged", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateReplicaLags", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateReplicaStalled", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateResourceRestartsOften", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateStandbyNotReady", cluster="bad"}', value: 1}
          - {labels: '{alertname="QuorateUpgradeNotFinished", cluster="bad"}', value: 1}
