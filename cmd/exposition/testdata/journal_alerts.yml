# Unit tests for promtool.
rule_files: [../alerts.yml]
tests:
  - name: a broker starts with a damaged journal, and restarts ten minutes later
    interval: 1m
    input_series:
      - {series: 'troupe_storage_journals_damaged_total{instance="a"}', values: 1x10 0x5}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", alertname="TroupeJournalDamaged"})', eval_time: 2m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 13m, exp_samples: []}
