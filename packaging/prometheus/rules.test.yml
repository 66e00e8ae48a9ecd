# promtool test rules rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster is silent
    interval: 15s
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x60'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x60'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="c",cluster_name="chat"}', values: '1x60'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '2x60'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '2x60'}
      - {series: 'rollcall_links{job="rollcall",instance="3",node="c"}', values: '2x60'}
      - {series: 'rollcall_ready{job="rollcall",instance="1",node="a"}', values: '0 1x60'}
      - {series: 'rollcall_seeds_without_link{job="rollcall",instance="1",node="a"}', values: '1 1 0x60'}
      - {series: 'rollcall_links_refused_total{job="rollcall",instance="1",node="a",reason="bad_frame"}', values: '7x60'}
      - {series: 'rollcall_handler_failures_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x60'}
      - {series: 'rollcall_shard_restarts_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x60'}
      - {series: 'rollcall_divergences_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x60'}
      - {series: 'rollcall_frames_forged_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x60'}
      - {series: 'rollcall_certificate_expiry_timestamp_seconds{job="rollcall",instance="1",node="a"}', values: '8640000x60'}
      - {series: 'rollcall_build_info{job="rollcall",instance="1",node="a",version="1.0.0"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RollcallNodesNotLinked}
      - {eval_time: 10m, alertname: RollcallNotReady}
      - {eval_time: 10m, alertname: RollcallSeedWithoutLink}
      - {eval_time: 10m, alertname: RollcallNodeRefused}
      - {eval_time: 10m, alertname: RollcallInternalFault}
      - {eval_time: 10m, alertname: RollcallCertificateEnds}
      - {eval_time: 10m, alertname: RollcallVersionsDiffer}
  - name: two islands, each of which looks whole to itself
    interval: 15s
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x20'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x20'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="c",cluster_name="chat"}', values: '1x20'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="4",node="d",cluster_name="chat"}', values: '1x20'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '1x20'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '1x20'}
      - {series: 'rollcall_links{job="rollcall",instance="3",node="c"}', values: '1x20'}
      - {series: 'rollcall_links{job="rollcall",instance="4",node="d"}', values: '1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="RollcallNodesNotLinked",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{}', value: 4}]
  - name: a handler that throws
    interval: 15s
    input_series:
      - {series: 'rollcall_handler_failures_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x20 1x20'}
      - {series: 'rollcall_shard_restarts_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x40'}
      - {series: 'rollcall_divergences_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x40'}
      - {series: 'rollcall_frames_forged_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="RollcallInternalFault"}', value: 1}]
  - name: tokens of another secret
    interval: 15s
    input_series:
      - {series: 'rollcall_gateway_refused_total{job="rollcall",instance="1",reason="unauthorized"}', values: '0+15x40'}
      - {series: 'rollcall_gateway_refused_total{job="rollcall",instance="1",reason="rate"}', values: '0x40'}
      - {series: 'rollcall_gateway_refused_total{job="rollcall",instance="1",reason="requests"}', values: '0+15x40'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="RollcallUsersRefused",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{}', value: 1}]
  - name: an upgrade that was left half done, and a certificate that ends
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x90'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x90'}
      - {series: 'rollcall_build_info{job="rollcall",instance="1",node="a",version="0.17.0"}', values: '1x90'}
      - {series: 'rollcall_build_info{job="rollcall",instance="2",node="b",version="1.0.0"}', values: '1x90'}
      - {series: 'rollcall_certificate_expiry_timestamp_seconds{job="rollcall",instance="1",node="a"}', values: '900000x90'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="RollcallVersionsDiffer"}', value: 1}
          - {labels: '{alertname="RollcallCertificateEnds"}', value: 1}
  - name: a rolling restart with a drain, under churn, is silent
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x5 stale 1x20'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x5 1 1 1x19'}
      - {series: 'up{job="rollcall",instance="1"}', values: '1x5 0 1x20'}
      - {series: 'up{job="rollcall",instance="2"}', values: '1x27'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '1x5 stale 1x20'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '1x5 0 0 1x19'}
      - {series: 'rollcall_ready{job="rollcall",instance="1",node="a"}', values: '1 1 0x3 stale 0 1x19'}
      - {series: 'rollcall_draining{job="rollcall",instance="1",node="a"}', values: '0 0 1x3 stale 0x20'}
      - {series: 'rollcall_presences{job="rollcall",instance="1",tracker="lobby"}', values: '1000x5 stale 0 1000x19'}
      - {series: 'rollcall_presences{job="rollcall",instance="2",tracker="lobby"}', values: '1040x27'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="2",tracker="lobby"}', values: '0+50x27'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="2",tracker="lobby"}', values: '0+50x27'}
      - {series: 'rollcall_replicas{job="rollcall",instance="2",state="down",tracker="lobby"}', values: '0x27'}
      - {series: 'rollcall_links_lost_total{job="rollcall",instance="2",node="b"}', values: '0x27'}
      - {series: 'rollcall_links_via{job="rollcall",instance="2",node="b"}', values: '0x6 1 0x19'}
      - {series: 'rollcall_peers_behind{job="rollcall",instance="2",node="b"}', values: '0x6 1 0x19'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[27m]))
        eval_time: 27m
        exp_samples: []
  - name: a drain of eight minutes is silent
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x15'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="1",tracker="lobby"}', values: '90x10 60x4'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x15'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="2",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="2",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="2",tracker="lobby"}', values: '90 90 60x13'}
      - {series: 'rollcall_leaving_presences{job="rollcall",instance="1",tracker="lobby"}', values: '0 0 30x8 0x4'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples: []
  - name: a drain hides no larger difference
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x15'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="1",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="1",tracker="lobby"}', values: '90x10 60x4'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x15'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="2",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="2",tracker="lobby"}', values: '0x15'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="2",tracker="lobby"}', values: '90 90 59x13'}
      - {series: 'rollcall_leaving_presences{job="rollcall",instance="1",tracker="lobby"}', values: '0 0 30x8 0x4'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[6m]))
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="RollcallListsDiffer"}', value: 1}
  - name: another program of the same job is not our concern
    interval: 1m
    input_series:
      - {series: 'up{job="rollcall",instance="9"}', values: '1 0x10'}
      - {series: 'process_open_fds{job="rollcall",instance="9"}', values: '99x10'}
      - {series: 'process_max_fds{job="rollcall",instance="9"}', values: '100x10'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples: []
  - name: a killed node
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x2 stale'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x2 1x10'}
      - {series: 'up{job="rollcall",instance="1"}', values: '1x2 0x10'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '1x2 stale'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '1x2 0x10'}
      - {series: 'rollcall_replicas{job="rollcall",instance="2",state="down",tracker="lobby"}', values: '0x2 1x10'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RollcallNodeDown"}', value: 1}
          - {labels: '{alertname="RollcallReplicaDown"}', value: 1}
  - name: lists that differ by more than their churn, and a node that is behind
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x10'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x10'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="2",tracker="lobby"}', values: '0+1x10'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="2",tracker="lobby"}', values: '0+1x10'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="1",tracker="lobby"}', values: '1000x10'}
      - {series: 'rollcall_listed_presences{job="rollcall",instance="2",tracker="lobby"}', values: '992x10'}
      - {series: 'rollcall_joins_total{job="rollcall",instance="1",tracker="lobby"}', values: '0+1x10'}
      - {series: 'rollcall_leaves_total{job="rollcall",instance="1",tracker="lobby"}', values: '0+1x10'}
      - {series: 'rollcall_peers_behind{job="rollcall",instance="2",node="b"}', values: '1x10'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RollcallListsDiffer"}', value: 1}
          - {labels: '{alertname="RollcallNodeBehind"}', value: 1}
  - name: a gateway that stays behind and one that keeps shedding, but not a short overload
    interval: 1m
    input_series:
      - {series: 'rollcall_gateway_loop_lag_seconds{job="rollcall",instance="1"}', values: '0.4x10'}
      - {series: 'rollcall_gateway_events_shed_total{job="rollcall",instance="2"}', values: '0+500x10'}
      - {series: 'rollcall_gateway_loop_lag_seconds{job="rollcall",instance="3"}', values: '0.04x4 2 0.04x4'}
      - {series: 'rollcall_gateway_events_shed_total{job="rollcall",instance="3"}', values: '0x4 900x5'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RollcallGatewayOverloaded"}', value: 2}
  - name: a gateway that cannot save its bans, but not one failed write
    interval: 15s
    input_series:
      - {series: 'rollcall_gateway_ban_save_failed{job="rollcall",instance="1"}', values: '0x4 1x16'}
      - {series: 'rollcall_gateway_ban_save_failed{job="rollcall",instance="2"}', values: '0x7 1 0x12'}
    promql_expr_test:
      - expr: count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[5m]))
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RollcallBansNotSaved",instance="1"}', value: 1}
  - name: a misspelled tracker
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="c",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '2x5'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '2x5'}
      - {series: 'rollcall_links{job="rollcall",instance="3",node="c"}', values: '2x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="1",tracker="lobby"}', values: '0x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="2",tracker="lobby"}', values: '0x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="3",tracker="loby"}', values: '0x5'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[5m]))
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RollcallNoCommonTracker"}', value: 1}
          - {labels: '{alertname="RollcallTrackersDiffer"}', value: 1}
  - name: a flapping link and a lasting relay, but not one outage of many links
    interval: 1m
    input_series:
      - {series: 'rollcall_links_lost_total{job="rollcall",instance="1",node="a"}', values: '0+9x15'}
      - {series: 'rollcall_links_lost_total{job="rollcall",instance="2",node="b"}', values: '0x5 50x10'}
      - {series: 'rollcall_links_via{job="rollcall",instance="1",node="a"}', values: '1x15'}
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RollcallLinksFlapping"}', value: 1}
          - {labels: '{alertname="RollcallLinkRelayed"}', value: 1}
  - name: an isolated node is told how many links it lacks
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="c",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_links{job="rollcall",instance="1",node="a"}', values: '0x5'}
      - {series: 'rollcall_links{job="rollcall",instance="2",node="b"}', values: '1x5'}
      - {series: 'rollcall_links{job="rollcall",instance="3",node="c"}', values: '2x5'}
    alert_rule_test:
      - eval_time: 5m
        alertname: RollcallNodesNotLinked
        exp_alerts:
          - exp_labels: {job: rollcall, cluster_name: chat, instance: "1", node: a, severity: critical}
            exp_annotations:
              summary: a has no link to 2 running node(s)
              description: Its lists lack their presences. Run `rollcall peers` on its host to see the reason.
          - exp_labels: {job: rollcall, cluster_name: chat, instance: "2", node: b, severity: critical}
            exp_annotations:
              summary: b has no link to 1 running node(s)
              description: Its lists lack their presences. Run `rollcall peers` on its host to see the reason.
  - name: each lost node has an alert of its own, so that a silence hides no other
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_replicas{job="rollcall",instance="1",state="down",tracker="lobby"}', values: '2x5'}
      - {series: 'rollcall_replica_down{job="rollcall",instance="1",peer="b",tracker="lobby"}', values: '1x5'}
      - {series: 'rollcall_replica_down{job="rollcall",instance="1",peer="c",tracker="lobby"}', values: '1x5'}
    promql_expr_test:
      - expr: count by (peer) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{peer="b"}', value: 1}, {labels: '{peer="c"}', value: 1}]
  - name: a full gateway with an expired certificate, whose timeouts are no rejections
    interval: 1m
    input_series:
      - {series: 'rollcall_gateway_connections{instance="1"}', values: '95x5'}
      - {series: 'rollcall_gateway_max_connections{instance="1"}', values: '100x5'}
      - {series: 'rollcall_certificate_expiry_timestamp_seconds{node="a",certificate="https"}', values: '60x5'}
      - {series: 'rollcall_links_refused_total{node="a",reason="unreachable"}', values: '0+9x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RollcallNodeRefused}
      - eval_time: 5m
        alertname: RollcallNearLimit
        exp_alerts:
          - exp_labels: {instance: "1", limit: max_connections, severity: warning}
            exp_annotations:
              summary: 1 uses 95% of max_connections
              description: Raise that limit on all nodes. For max_connections, you can also add gateways.
      - eval_time: 5m
        alertname: RollcallCertificateEnds
        exp_alerts:
          - exp_labels: {node: a, certificate: https, severity: warning}
            exp_annotations:
              summary: The https certificate of a has expired
              description: Replace the file; it is loaded automatically. After the expiry, new connections fail.
  - name: two short pauses that are two minutes apart are silent
    interval: 15s
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x24'}
      - {series: 'rollcall_replica_down{job="rollcall",instance="1",peer="b",tracker="lobby"}', values: '1 1 stale _x5 1 1 stale'}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing"}[6m])
        eval_time: 6m
        exp_samples: []
  - name: an application with two trackers and a gateway for each is silent
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="c",cluster_name="chat"}', values: '1x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="1",tracker="lobby"}', values: '0x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="1",tracker="games"}', values: '0x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="2",tracker="lobby"}', values: '0x5'}
      - {series: 'rollcall_presences{job="rollcall",instance="3",tracker="games"}', values: '0x5'}
    promql_expr_test:
      - expr: count by (alertname, cluster_name) (max_over_time(ALERTS{alertstate="firing",severity="critical"}[5m]))
        eval_time: 5m
        exp_samples: []
  - name: a cluster whose pods were renamed is down only under its new name
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",pod="a",node="a",cluster_name="old"}', values: '1x2 stale'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",pod="a",node="a",cluster_name="new"}', values: '_x4 1x5 stale'}
    promql_expr_test:
      - expr: count by (alertname, cluster_name) (max_over_time(ALERTS{alertstate="firing",severity="critical"}[9m]))
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, cluster_name) (max_over_time(ALERTS{alertstate="firing",severity="critical"}[15m]))
        eval_time: 15m
        exp_samples: [{labels: '{alertname="RollcallClusterDown",cluster_name="new"}', value: 1}]
  - name: neither a node that moved away earlier nor a namesake hides that a cluster is down
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x2 stale'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="games"}', values: '_x4 1x10'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="chat"}', values: '1x6 stale'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="3",node="b",cluster_name="games"}', values: '1x14'}
    promql_expr_test:
      - expr: count by (alertname, cluster_name) (max_over_time(ALERTS{alertstate="firing",severity="critical"}[12m]))
        eval_time: 12m
        exp_samples: [{labels: '{alertname="RollcallClusterDown",cluster_name="chat"}', value: 1}]
  - name: an address that another cluster has reused for a minute pages nobody
    interval: 1m
    input_series:
      - {series: 'rollcall_cluster_info{job="rollcall",instance="1",node="a",cluster_name="chat"}', values: '1x8'}
      - {series: 'rollcall_cluster_info{job="rollcall",instance="2",node="b",cluster_name="games"}', values: '1x8'}
      - {series: 'rollcall_links_refused_total{job="rollcall",instance="1",reason="cluster_mismatch"}', values: '0x2 30x5'}
    promql_expr_test:
      - expr: count by (alertname, cluster_name) (max_over_time(ALERTS{alertstate="firing",severity="critical"}[8m]))
        eval_time: 8m
        exp_samples: []
  - name: many requests fail, but not a small share, a few, or a burst
    interval: 15s
    input_series:
      - {series: 'rollcall_requests_total{job="rollcall",instance="many",result="ok"}', values: '0+100x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="many",result="failed"}', values: '0+5x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="many",result="not_delivered"}', values: '0+5x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="share",result="ok"}', values: '0+1000x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="share",result="failed"}', values: '0+10x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="few",result="failed"}', values: '0+0.1x60'}
      - {series: 'rollcall_requests_total{job="rollcall",instance="burst",result="outcome_unknown"}', values: '0x8 500x51'}
    promql_expr_test:
      - expr: count by (instance) (max_over_time(ALERTS{alertname="RollcallRequestsFailing",alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="many"}', value: 1}
  - name: a bridge fails without links or with losses, but not as a standby or in a takeover
    interval: 15s
    input_series:
      - {series: 'rollcall_bridge_active{job="rollcall",instance="1",node="alone"}', values: '1x40'}
      - {series: 'rollcall_bridge_links{job="rollcall",instance="1",node="alone"}', values: '0x40'}
      - {series: 'rollcall_bridge_active{job="rollcall",instance="2",node="standby"}', values: '0x22 1x17'}
      - {series: 'rollcall_bridge_links{job="rollcall",instance="2",node="standby"}', values: '0x24 3x15'}
      - {series: 'rollcall_bridge_losses_total{job="rollcall",instance="3",node="lossy",reason="refused"}', values: '0x8 1x31'}
      - {series: 'rollcall_bridge_losses_total{job="rollcall",instance="4",node="tuples",reason="printed"}', values: '0+5x40'}
      - {series: 'rollcall_bridge_not_shown{job="rollcall",instance="5",node="full"}', values: '9x40'}
    promql_expr_test:
      - expr: count by (node) (ALERTS{alertname="RollcallBridgeFailing",alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{node="alone"}', value: 1}
          - {labels: '{node="lossy"}', value: 1}
          - {labels: '{node="full"}', value: 1}
