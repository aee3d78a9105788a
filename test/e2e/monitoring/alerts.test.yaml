# For `promtool test rules`. Shard `main` is in trouble; shard `events` is idle and has lost only a learner.
rule_files: [../../../docs/examples/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'gunwale_raft_replica_up{shard="main",replica="1"}', values: 1x15 }
      - { series: 'gunwale_raft_replica_up{shard="main",replica="2"}', values: 0x15 }
      - { series: 'gunwale_raft_is_voter{shard="main",replica="1"}', values: 1x15 }
      - { series: 'gunwale_raft_is_voter{shard="main",replica="2"}', values: 1x15 }
      - { series: 'gunwale_raft_is_leader{shard="main",replica="1"}', values: 0x15 }
      - { series: 'gunwale_raft_idle{shard="main",replica="1"}', values: 0x15 }
      - { series: 'gunwale_raft_lag_entries{shard="main",replica="1"}', values: 2000x15 }
      - { series: 'gunwale_storage_size_bytes{shard="main",replica="1"}', values: 90x15 }
      - { series: 'gunwale_storage_quota_bytes{shard="main",replica="1"}', values: 100x15 }
      - { series: 'gunwale_raft_replica_up{shard="events",replica="1"}', values: 1x15 }
      - { series: 'gunwale_raft_replica_up{shard="events",replica="2"}', values: 0x15 }
      - { series: 'gunwale_raft_is_voter{shard="events",replica="1"}', values: 1x15 }
      - { series: 'gunwale_raft_is_voter{shard="events",replica="2"}', values: 0x15 }
      - { series: 'gunwale_raft_is_leader{shard="events",replica="1"}', values: 0x15 }
      - { series: 'gunwale_raft_idle{shard="events",replica="1"}', values: 1x15 }
      - { series: 'gunwale_raft_lag_entries{shard="events",replica="1"}', values: 3x15 }
      - { series: 'gunwale_storage_size_bytes{shard="events",replica="1"}', values: 70x15 }
      - { series: 'gunwale_storage_quota_bytes{shard="events",replica="1"}', values: 100x15 }
    promql_expr_test:
      - expr: count by (alertname, shard) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="GunwaleReplicaDown",shard="main"}', value: 1 }
          - { labels: '{alertname="GunwaleReplicaDown",shard="events"}', value: 1 }
          - { labels: '{alertname="GunwaleNoQuorum",shard="main"}', value: 1 }
          - { labels: '{alertname="GunwaleNoLeader",shard="main"}', value: 1 }
          - { labels: '{alertname="GunwaleReplicaLagging",shard="main"}', value: 1 }
          - { labels: '{alertname="GunwaleStorageAlmostFull",shard="main"}', value: 1 }
