# Alert rules for Berth, for Prometheus 2.42 or later. See docs/monitoring.md.
#
# Every master reports all objects, so the rules drop the labels of the masters and keep all others,
# such as a label for the cluster. keep_firing_for bridges the restart of a master and a change of the
# leader.
groups:
  - name: berth-masters
    rules:
      - alert: BerthMetricsMissing
        expr: absent(berth_has_leader)
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus gets no metrics from any Berth master."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthmetricsmissing

      - alert: BerthNoLeader
        expr: max without (instance, master) (berth_has_leader) == 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The Berth masters have no leader, so nothing can be changed."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnoleader

      - alert: BerthMasterDown
        expr: max without (instance, master) (berth_member_up) == 0
        for: 3m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Master {{ $labels.member }} does not answer the leader."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthmasterdown

      - alert: BerthMasterProblem
        expr: max without (instance, master) (berth_member_problem) == 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Master {{ $labels.member }} has a problem, which berth master list shows."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthmasterproblem

      - alert: BerthMasterDiskAlmostFull
        expr: (berth_master_disk_capacity_bytes - berth_master_disk_free_bytes) / berth_master_disk_capacity_bytes >= 0.9
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The disk of master {{ $labels.instance }} is {{ $value | humanizePercentage }} full."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthmasterdiskalmostfull

      - alert: BerthMasterSnapshotFailed
        expr: |
          berth_master_snapshot_failed == 1
          or
          time() - berth_master_snapshot_timestamp_seconds > 2 * (berth_master_snapshot_interval_seconds > 0)
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Master {{ $labels.instance }} does not save its scheduled snapshots."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthmastersnapshotfailed

      - alert: BerthNotificationFailed
        expr: max without (instance, master) (berth_notification_failed) == 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Notification {{ $labels.namespace }}/{{ $labels.name }} cannot deliver its messages or heartbeats."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnotificationfailed

  - name: berth-nodes
    rules:
      - alert: BerthNodeLost
        expr: max without (instance, master) (berth_node_condition{condition="lost"}) == 1
        for: 3m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} is lost."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnodelost

      - alert: BerthNodeNotReady
        expr: max without (instance, master) (berth_node_condition{condition="not_ready"}) == 1
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} cannot run new pods."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnodenotready

      - alert: BerthNodeNetworkProblem
        # After a time without a leader, the masters do not know yet which of the unreachable nodes are down.
        expr: |
          max without (instance, master) (berth_node_network_problem) == 1
          unless ignoring (node) min_over_time(max without (instance, master) (berth_has_leader)[1m:5s]) == 0
        for: 5s
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} has a problem on its paths to the pods of other nodes."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnodenetworkproblem

      - alert: BerthNodeDiskAlmostFull
        expr: (berth_node_disk_capacity_bytes - berth_node_disk_free_bytes) / berth_node_disk_capacity_bytes >= 0.9
          or (berth_node_disk_inodes - berth_node_disk_free_inodes) / berth_node_disk_inodes >= 0.9
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.instance }} is {{ $value | humanizePercentage }} full."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnodediskalmostfull

  - name: berth-workloads
    rules:
      - alert: BerthWorkloadDown
        expr: |
          max without (instance, master) (berth_workload_pods_ready) == 0
          and
          max without (instance, master) (berth_workload_pods_desired) > 0
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has no ready pod."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthworkloaddown

      # min_over_time keeps this alert active for pods that are ready between their crashes.
      - alert: BerthWorkloadDegraded
        expr: |
          max without (instance, master) (min_over_time(berth_workload_pods_ready[5m]))
          <
          max without (instance, master) (min_over_time(berth_workload_pods_desired[5m]))
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has fewer ready pods than desired."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthworkloaddegraded

      - alert: BerthIngressFailing
        expr: max without (instance, master) (berth_ingress_failing) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Ingress {{ $labels.namespace }}/{{ $labels.name }} keeps answering with a 5xx status, or too late."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthingressfailing

      - alert: BerthIngressDegraded
        expr: max without (instance, master) (berth_ingress_degraded) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Ingress {{ $labels.namespace }}/{{ $labels.name }} has become slow, or fails requests that are not known to have worked."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthingressdegraded

      - alert: BerthOOMKill
        expr: time() - max without (instance, master) (berth_workload_oom_kill_timestamp_seconds) <= 3600
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A process of {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} was killed for lack of memory."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthoomkill

      - alert: BerthNoPrimary
        expr: max without (instance, master) (berth_workload_without_primary) == 1
        for: 2m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has no primary."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthnoprimary

      - alert: BerthRevisionFailed
        expr: max without (instance, master) (berth_stack_revision_failed) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The newest revision of stack {{ $labels.stack }} has failed and was not reverted."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthrevisionfailed

      - alert: BerthRevisionReverted
        expr: time() - max without (instance, master) (berth_stack_revert_timestamp_seconds) <= 24 * 3600
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: info
        annotations:
          summary: "A revision of stack {{ $labels.stack }} has failed and was reverted."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthrevisionreverted

      # This covers rollouts that no revision has started, such as a restart.
      - alert: BerthRolloutFailed
        expr: |
          max without (instance, master) (berth_workload_rollout_failed) == 1
          unless ignoring (namespace, kind, name)
          max without (instance, master) (berth_stack_revision_failed) == 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The rollout of {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has failed."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthrolloutfailed

      - alert: BerthAutoscaleProblem
        expr: max without (instance, master) (berth_autoscale_problem) == 1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} cannot scale with its load."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthautoscaleproblem

      - alert: BerthJobFailed
        expr: max without (instance, master) (berth_job_failed) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The last run of job {{ $labels.namespace }}/{{ $labels.name }} has failed."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthjobfailed

      - alert: BerthJobMissed
        expr: max without (instance, master) (berth_job_missed) == 1
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A scheduled run of job {{ $labels.namespace }}/{{ $labels.name }} did not start."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthjobmissed

  - name: berth-storage
    rules:
      - alert: BerthVolumeAlmostFull
        expr: max without (instance, master) (berth_volume_used_bytes / (berth_volume_capacity_bytes > 0)) >= 0.9
          or max without (instance, master) (berth_volume_used_inodes_ratio) >= 0.9
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Volume {{ $labels.namespace }}/{{ $labels.name }} is {{ $value | humanizePercentage }} full."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthvolumealmostfull

      - alert: BerthVolumeProblem
        expr: max without (instance, master) (berth_volume_problem) == 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The node of volume {{ $labels.namespace }}/{{ $labels.name }} reports a problem with it."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthvolumeproblem

      - alert: BerthVolumeMoveFailed
        expr: time() - max without (instance, master) (berth_volume_move_failure_timestamp_seconds) <= 24 * 3600
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: info
        annotations:
          summary: "The move of volume {{ $labels.namespace }}/{{ $labels.name }} has failed, and it keeps its old location."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthvolumemovefailed

      - alert: BerthBackupFailed
        expr: max without (instance, master) (berth_backup_failed) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The last run of backup {{ $labels.namespace }}/{{ $labels.name }} did not save everything."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupfailed

      - alert: BerthBackupDamaged
        expr: max without (instance, master) (berth_backup_damaged) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The verification of backup {{ $labels.namespace }}/{{ $labels.name }} has failed."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupdamaged

      - alert: BerthBackupRetentionFailed
        expr: max without (instance, master) (berth_backup_retention_failed) == 1
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Backup {{ $labels.namespace }}/{{ $labels.name }} has not removed its expired backups."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupretentionfailed

      - alert: BerthBackupStoreEmptied
        expr: time() - max without (instance, master) (berth_backup_emptied_timestamp_seconds) <= 24 * 3600
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The store of backup {{ $labels.namespace }}/{{ $labels.name }} has lost its earlier backups."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupstoreemptied

      - alert: BerthBackupNeverVerified
        expr: time() > max without (instance, master) (berth_backup_verification_deadline_timestamp_seconds)
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Backup {{ $labels.namespace }}/{{ $labels.name }} has never been verified."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupneververified

      - alert: BerthBackupOverdue
        expr: |
          time() > max without (instance, master) (berth_backup_deadline_timestamp_seconds)
          and
          max without (instance, master) (berth_backup_last_success_timestamp_seconds)
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Backup {{ $labels.namespace }}/{{ $labels.name }} has not succeeded since its last scheduled time."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupoverdue

      - alert: BerthBackupNeverSucceeded
        expr: |
          time() > max without (instance, master) (berth_backup_deadline_timestamp_seconds)
          unless
          max without (instance, master) (berth_backup_last_success_timestamp_seconds)
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Backup {{ $labels.namespace }}/{{ $labels.name }} has never succeeded."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthbackupneversucceeded

      - alert: BerthVolumeBackupOverdue
        expr: time() > max without (instance, master) (berth_volume_backup_deadline_timestamp_seconds)
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Volume {{ $labels.namespace }}/{{ $labels.name }} has not been backed up on schedule."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthvolumebackupoverdue

  - name: berth-certificates
    rules:
      - alert: BerthCertificateExpiring
        expr: max without (instance, master) (berth_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.role }} {{ $labels.name }} has not renewed its certificate, which expires within seven days."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthcertificateexpiring

      - alert: BerthCAExpiring
        expr: max without (instance, master) (berth_ca_expiry_timestamp_seconds) - time() < 90 * 86400
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of the cluster's CA expires within 90 days."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthcaexpiring

      - alert: BerthIngressCertificateFailed
        expr: max without (instance, master) (berth_ingress_certificate_failed) == 1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The certificate for {{ $labels.host }} of ingress {{ $labels.namespace }}/{{ $labels.name }} cannot be obtained or renewed."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthingresscertificatefailed

      - alert: BerthIngressCertificateExpiring
        expr: max without (instance, master) (berth_ingress_certificate_expiring) == 1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The certificate for {{ $labels.host }} of ingress {{ $labels.namespace }}/{{ $labels.name }} expires soon or has expired."
          runbook_url: https://github.com/berthdev/berth/blob/main/docs/troubleshooting.md#berthingresscertificateexpiring
