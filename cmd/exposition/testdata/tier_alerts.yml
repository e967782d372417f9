# Unit tests for promtool.
rule_files: [../alerts.yml]
tests:
  - name: an upload stands still for 40 minutes; the leader changes while the alert is pending
    interval: 1m
    input_series:
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="0", instance="a"}', values: 0+60x24 stale}
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="0", instance="b"}', values: _x25 1500+60x15 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeUploadLags", topic="a"})', eval_time: 33m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 42m, exp_samples: []}

  - name: two partitions upload old segments in turn
    interval: 2m
    input_series:
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="0"}', values: 9000 0 9000 0 9000 0 9000 0 9000}
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="1"}', values: 0 9000 0 9000 0 9000 0 9000 0}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: []}
