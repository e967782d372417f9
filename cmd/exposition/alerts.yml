# Alert rules for Prometheus. They expect that the job "troupe" scrapes the page /metrics of all brokers of one cluster.
groups:
  - name: troupe
    rules:
      - alert: TroupeBrokerDown
        expr: up{job="troupe"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} does not answer.
          description: The cluster may not survive the failure of another broker. Look at the log of the broker, and start it again.

      - alert: TroupeNoController
        expr: sum(troupe_controller) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no controller.
          description: >-
            Most voters of the metadata log do not run. So no partition can get a new leader. Start the stopped brokers. "troupe cluster describe"
            lists the voters.

      - alert: TroupePartitionsOffline
        expr: sum(troupe_cluster_partitions_offline) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Clients cannot use {{ $value }} partitions.
          description: '"troupe cluster health" names the partitions, and "troupe explain partition TOPIC NUMBER" says what to do.'

      - alert: TroupePartitionsReadOnly
        expr: sum(troupe_partitions_under_min_isr) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions refuse records of producers with acks=all.'
          description: Fewer replicas than min.insync.replicas are in sync. "troupe cluster health" names the partitions and the missing brokers.

      - alert: TroupePartitionsUnderReplicated
        expr: sum(troupe_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replicas of {{ $value }} partitions are out of sync.
          description: '"troupe cluster health" names the partitions and the brokers whose replicas are missing.'

      - alert: TroupeDiskOffline
        expr: troupe_disk_online == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.instance }} cannot use the log directory {{ $labels.path }}.
          description: The disk has failed, or it is not mounted. "A broker's disk is lost" in REPAIRING.md says how to replace it.

      - alert: TroupeDiskFull
        expr: increase(troupe_storage_reserve_refusals_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.instance }} refuses records, because a disk is full.
          description: Delete records or topics, shorten retention.ms (local.retention.ms of a tiered topic), or move partitions to other brokers.

      - alert: TroupeJournalDamaged
        expr: troupe_storage_journals_damaged_total > 0
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} has started with a damaged journal.
          description: Check the disk, and see "A journal is damaged" in REPAIRING.md. The alert ends when the broker restarts.

      - alert: TroupeConsumerLag
        expr: max by (group, topic) (troupe_group_lag_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in topic {{ $labels.topic }}.
          description: '"troupe explain group NAME" says whether the consumer, the partition or the disk is slow.'

      - alert: TroupeShareGroupLag
        expr: max by (group, topic) (troupe_share_group_oldest_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Share group {{ $labels.group }} has not processed a record of topic {{ $labels.topic }} for {{ $value | humanizeDuration }}.
          description: >-
            "troupe share-group describe NAME" shows how many records wait, are being processed, or were delivered again. Start more members, or
            find out why the members release records. A record that is delayed by its header also counts from the time when it was produced.

      - alert: TroupeTransactionHangs
        expr: max(troupe_transactions_oldest_open_seconds) > 1800
        labels: {severity: warning}
        annotations:
          summary: A transaction has been open for {{ $value | humanizeDuration }}.
          description: Consumers with isolation.level=read_committed wait for its end. "troupe transaction list" shows the transaction and how to end it.

      # Before the first backup, its time is 0. So the rule also fires for a schedule that has never succeeded.
      - alert: TroupeBackupTooOld
        expr: time() - max(troupe_backup_last_success_timestamp_seconds) > 2 * (max(troupe_backup_interval_seconds) > 0)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No scheduled backup has succeeded for two intervals.
          description: '"troupe backup status" shows the age of the last good backup, and why later ones have failed.'

      - alert: TroupeBackupFailed
        expr: max(troupe_backup_failed) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The last backup has failed.
          description: '"troupe backup status" shows the cause. Mend it, and run "troupe backup create".'

      - alert: TroupeUploadLags
        expr: max by (topic) (troupe_tier_upload_lag_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Records of topic {{ $labels.topic }} have waited {{ $value | humanizeDuration }} for their upload.
          description: They stay on the disks, which can fill up. "troupe topic describe" shows the partitions, and "troupe explain partition" the cause.

      # The rules for mirrors raise one alert for each mirror, since a fault of the source can affect thousands of topics.
      - alert: TroupeMirrorStopped
        expr: sum by (mirror) (troupe_mirror_stopped_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Mirror {{ $labels.mirror }} has stopped copying {{ $value }} partitions.
          description: '"troupe mirror status" shows the cause, and what to do.'

      - alert: TroupeMirrorHasProblems
        expr: max by (mirror) (troupe_mirror_problems) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Mirror {{ $labels.mirror }} has {{ $value }} problems.
          description: '"troupe mirror status" lists them. Topics or offsets may be missing here, or producers may still write to the source after a promotion.'

      # The lag in seconds also grows while the source does not answer. A first copy may take any time while its lag in records falls.
      - alert: TroupeMirrorLags
        expr: >-
          max by (mirror) (
            troupe_mirror_lag_seconds unless (troupe_mirror_first_copy_partitions > 0 and delta(troupe_mirror_lag_records[5m]) < 0)
          ) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source.
          description: A failover would lose the records of that time. "troupe mirror status" shows whether the mirror is paused, slow, or gets no answer.

      # The function increase would miss what is skipped before the first scrape of a new topic or a new controller.
      - alert: TroupeMirrorSkippedRecords
        expr: >-
          count by (mirror) (
            max by (mirror, topic) (troupe_mirror_skipped_records_total) > 0
            unless max by (mirror, topic) (troupe_mirror_skipped_records_total)
              == max by (mirror, topic) (last_over_time(troupe_mirror_skipped_records_total[1h] offset 1h))
          )
        labels: {severity: warning}
        annotations:
          summary: Mirror {{ $labels.mirror }} has skipped records of {{ $value }} topics in the last hour.
          description: The source has deleted them before they were copied. "troupe mirror status" shows the topics. Raise their retention at the source.

      - alert: TroupeCertificateExpires
        expr: troupe_certificate_expiry_timestamp_seconds - time() < 604800
        labels: {severity: warning}
        annotations:
          summary: The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Replace its files; "troupe cluster secure --renew" renews those that Troupe has made. The broker uses the new certificate without a restart.
