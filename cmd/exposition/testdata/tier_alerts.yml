# Unit tests for promtool.
rule_files: [../alerts.yml]
tests:
  - name: the uploads of one topic stand still for 40 minutes, while another topic is always a little behind
    interval: 1m
    input_series:
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="0"}', values: 0+60x40 0x10}
      - {series: 'troupe_tier_upload_lag_seconds{topic="a", partition="1"}', values: 0+60x40 0x10}
      - {series: 'troupe_tier_upload_lag_seconds{topic="b", partition="0"}', values: 60x50}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 19m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeUploadLags"})', eval_time: 23m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 42m, exp_samples: []}
