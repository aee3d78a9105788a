# Prometheus alerts for Raft and storage. In a PrometheusRule, this file is the `spec`.
groups:
  - name: gunwale
    rules:
      - alert: GunwaleReplicaDown
        expr: gunwale_raft_replica_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Replica {{ $labels.shard }}/{{ $labels.replica }} does not respond.
      - alert: GunwaleNoQuorum
        expr: |
          2 * sum without (replica) (gunwale_raft_replica_up * gunwale_raft_is_voter)
            <= sum without (replica) (gunwale_raft_is_voter)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No majority of shard {{ $labels.shard }} responds.
      - alert: GunwaleNoLeader
        # An idle shard elects a leader at its next request.
        expr: max without (replica) (gunwale_raft_is_leader) == 0 and min without (replica) (gunwale_raft_idle) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Shard {{ $labels.shard }} cannot elect a leader.
      - alert: GunwaleReplicaLagging
        expr: gunwale_raft_lag_entries > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Replica {{ $labels.shard }}/{{ $labels.replica }} is {{ $value }} entries behind.
      - alert: GunwaleStorageAlmostFull
        expr: max without (replica) (gunwale_storage_size_bytes / gunwale_storage_quota_bytes) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Shard {{ $labels.shard }} uses {{ $value | humanizePercentage }} of its storage quota.
