# Every agent reports the whole fleet, so each rule merges their series into one.
# An agent with outdated data reports no series of the fleet. `keep_firing_for` bridges a short gap of all agents.
groups:
  - name: homelab
    rules:
      - alert: HomelabNoAgentActs
        expr: |
          group by (job) (up{job=~"homelab-agents.*"})
            unless on (job) homelab_fleet_has_acting_agent == 1
          or absent(up{job=~"homelab-agents.*"})
        for: 2m
        keep_firing_for: 1m
        labels:
          severity: critical
        annotations:
          summary: No agent is known to act
          description: No agent has the role, can read the cluster, or answers Prometheus. Run `homelabctl status`.

      - alert: HomelabAppUnhealthy
        expr: max by (job, app) (homelab_app_state{state=~"degraded|down|unknown"}) == 1
        for: 2m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: App {{ $labels.app }} is unhealthy
          description: Run `homelabctl status {{ $labels.app }}`.

      - alert: HomelabMemberFailed
        expr: max by (job, member) (homelab_member_state{state="offline"}) == 1
        for: 2m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.member }} is offline
          description: Check the member's power and network.

      - alert: HomelabMemberNotFenced
        expr: |
          max by (job, member) (homelab_member_waiting_apps) > 0
            unless on (job, member) homelab_member_fenced == 1
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: critical
        annotations:
          summary: Apps wait until member {{ $labels.member }} is known to be off
          description: If the member is really off, run `homelabctl fence-confirm {{ $labels.member }}`.

      - alert: HomelabJoinSuspect
        expr: max by (job, member) (homelab_join_state{state=~"suspect|refused"}) == 1
        for: 2m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: The join of {{ $labels.member }} needs a person
          description: Run `homelabctl status` for the reason.

      - alert: HomelabCopyOverdue
        expr: max by (job, object) (homelab_copy_overdue) == 1
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: The standby copy of {{ $labels.object }} is overdue
          description: A failover would lose more data than declared. Run `homelabctl status`.

      - alert: HomelabBackupOverdue
        expr: max by (job, object) (homelab_backup_overdue) == 1
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: The backup of {{ $labels.object }} is overdue
          description: Run `homelabctl status` for the reason.

      - alert: HomelabRestoreTestFailed
        expr: max by (job, object) (homelab_restore_test_failed) == 1
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: The restore test of {{ $labels.object }} has failed
          description: The backup may not bring the data back. Run `homelabctl status` for the reason.

      - alert: HomelabJobFailed
        expr: max by (job, name) (homelab_job_failed) == 1
        for: 2m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: Job {{ $labels.name }} has failed
          description: Read `homelabctl logs {{ $labels.name }}`.

      - alert: HomelabSyncWaiting
        expr: max by (job, name) (homelab_sync_state{state=~"waiting|failing|silent"}) == 1
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: The sync {{ $labels.name }} needs a person
          description: The cluster doesn't follow git. Run `homelabctl status` for the reason.

      - alert: HomelabPoolFull
        expr: max by (job, member, pool) (homelab_pool_used_bytes / homelab_pool_size_bytes) > 0.9
        for: 5m
        keep_firing_for: 1m
        labels:
          severity: warning
        annotations:
          summary: Pool {{ $labels.pool }} on {{ $labels.member }} is more than 90 % full
          description: Run `homelabctl df` to see what uses it.
