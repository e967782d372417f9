# Unit tests for promtool. Its clock begins at 0.
rule_files: [../alerts.yml]
tests:
  - name: the last backup, after an hour, grows old; the controller moves while the alert is pending
    interval: 1m
    input_series:
      - {series: 'troupe_backup_last_success_timestamp_seconds{instance="a"}', values: 3600x184 stale}
      - {series: 'troupe_backup_interval_seconds{instance="a"}', values: 3600x184 stale}
      - {series: 'troupe_backup_last_success_timestamp_seconds{instance="b"}', values: _x185 3600x20}
      - {series: 'troupe_backup_interval_seconds{instance="b"}', values: _x185 3600x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 189m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeBackupTooOld"})', eval_time: 192m, exp_samples: [{value: 1}]}

  - name: a schedule has never succeeded
    interval: 1m
    input_series:
      - {series: troupe_backup_last_success_timestamp_seconds, values: 0x20}
      - {series: troupe_backup_interval_seconds, values: 60x20}
      - {series: troupe_backup_failed, values: 1x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", alertname=~"TroupeBackup(TooOld|Failed)"})', eval_time: 15m, exp_samples: [{value: 2}]}

  - name: there is no schedule
    interval: 1m
    input_series:
      - {series: troupe_backup_last_success_timestamp_seconds, values: 0x20}
      - {series: troupe_backup_interval_seconds, values: 0x20}
      - {series: troupe_backup_failed, values: 0x20}
    promql_expr_test:
      - {expr: count(ALERTS), eval_time: 15m, exp_samples: []}
