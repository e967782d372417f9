# Unit tests for promtool.
rule_files: [../alerts.yml]
tests:
  - name: two topics stop for 20 minutes, and raise one alert
    interval: 1m
    input_series:
      - {series: 'troupe_mirror_stopped_partitions{mirror="m", topic="a"}', values: 1x20 0x5}
      - {series: 'troupe_mirror_stopped_partitions{mirror="m", topic="b"}', values: 3x20 0x5}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorStopped"})', eval_time: 3m, exp_samples: [{value: 1}]}
      - {expr: count(ALERTS), eval_time: 23m, exp_samples: []}

  - name: a short problem, and a lasting one during which the controller moves
    interval: 1m
    input_series:
      - {series: 'troupe_mirror_problems{mirror="m", instance="a"}', values: 1x3 0x5 1x2 stale}
      - {series: 'troupe_mirror_problems{mirror="m", instance="b"}', values: _x13 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorHasProblems"})', eval_time: 16m, exp_samples: [{value: 1}]}

  - name: the source does not answer for 30 minutes, so the lag in records stays 0
    interval: 1m
    input_series:
      - {series: 'troupe_mirror_lag_seconds{mirror="m", topic="a"}', values: 0+60x30 1x5}
      - {series: 'troupe_mirror_lag_records{mirror="m", topic="a"}', values: 0x36}
      - {series: 'troupe_mirror_first_copy_partitions{mirror="m", topic="a"}', values: 0x36}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorLags"})', eval_time: 12m, exp_samples: [{value: 1}]}
      - {expr: count(ALERTS), eval_time: 33m, exp_samples: []}

  - name: a first copy catches up for 30 minutes, and then stands still
    interval: 1m
    input_series:
      - {series: 'troupe_mirror_lag_seconds{mirror="m", topic="a"}', values: 0+60x50}
      - {series: 'troupe_mirror_lag_records{mirror="m", topic="a"}', values: 1000-10x30 700x20}
      - {series: 'troupe_mirror_first_copy_partitions{mirror="m", topic="a"}', values: 1x50}
    promql_expr_test:
      - {expr: count(ALERTS), eval_time: 30m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorLags"})', eval_time: 42m, exp_samples: [{value: 1}]}

  - name: records are skipped before the first scrape, and again an hour after the controller has moved
    interval: 1m
    input_series:
      - {series: 'troupe_mirror_skipped_records_total{mirror="m", topic="a", instance="a"}', values: 5x79 stale}
      - {series: 'troupe_mirror_skipped_records_total{mirror="m", topic="a", instance="b"}', values: _x83 5x60 9x10}
      - {series: 'troupe_mirror_skipped_records_total{mirror="other", topic="b"}', values: 0x155}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorSkippedRecords"})', eval_time: 2m, exp_samples: [{value: 1}]}
      - {expr: count(ALERTS), eval_time: 85m, exp_samples: []}
      - {expr: count(ALERTS), eval_time: 141m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeMirrorSkippedRecords"})', eval_time: 147m, exp_samples: [{value: 1}]}
