# Alerts for rollcall. Put all nodes of a cluster into one Prometheus job, because several rules
# compare them. The rules work with scrape intervals of up to one minute.
#
#     rule_files: [rules.yml]
#     scrape_configs:
#       - job_name: rollcall
#         static_configs: [{targets: ["10.0.0.1:9100", "10.0.0.2:9100"]}]
groups:
  - name: rollcall
    rules:
      - alert: RollcallNodeDown
        expr: up == 0 and on (job, instance) max_over_time(rollcall_links[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The node at {{ $labels.instance }} does not respond"
          description: "Check the process and its host. If the node was retired, remove it from the scrape targets."
      # This also covers a dead node that service discovery has removed from the targets.
      - alert: RollcallReplicaDown
        expr: count by (job, tracker) (rollcall_replicas{state="down"} > 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A node of {{ $labels.job }} was lost without a graceful shutdown"
          description: "Its presences are hidden on {{ $value }} node(s). Their logs name it in the event replica_down."
      - alert: RollcallNodesNotLinked
        expr: -(rollcall_links + 1 - on (job) group_left () count by (job) (rollcall_links)) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has no link to {{ $value }} running node(s)"
          description: "Its lists lack their presences. Run `rollcall peers` on its host to see the reason."
      - alert: RollcallNodeBehind
        expr: rollcall_peers_behind > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} shows outdated presences of {{ $value }} peer(s)"
          description: "Run `rollcall peers` on its host. Check the bandwidth and the MTU of the path to that peer."
      # Nodes are scraped at different moments, so their counts may differ by the changes of one
      # scrape interval. The counts include hidden presences, which a new node does not have.
      - alert: RollcallListsDiffer
        expr: >-
          max by (job, tracker) (rollcall_presences) - min by (job, tracker) (rollcall_presences)
          > max by (job, tracker) (increase(rollcall_joins_total[3m]) + increase(rollcall_leaves_total[3m]))
          unless on (job, tracker) rollcall_replicas{state="down"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The nodes of {{ $labels.job }} disagree by {{ $value }} presence(s) in {{ $labels.tracker }}"
          description: "Compare rollcall_presences to find the node, then read its log and run `rollcall peers` on its host."
      - alert: RollcallNoCommonTracker
        expr: >-
          (rollcall_links > 0 and on (job) count by (job) (rollcall_presences) > 1)
          unless on (job, instance)
          (rollcall_presences and on (job, tracker) count by (job, tracker) (rollcall_presences) > 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} shares no tracker with the other nodes"
          description: "It is linked but exchanges no presences. Set the same --tracker on all nodes."
      # Counts the scrapes at which links had been lost, so that one outage of many links is one.
      - alert: RollcallLinksFlapping
        expr: changes(rollcall_links_lost_total[10m]) >= 4
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} keeps losing links"
          description: "The event peer_down in its log names the peers and the reasons."
      - alert: RollcallLinkRelayed
        expr: rollcall_links_via > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} reaches {{ $value }} peer(s) only through a relay"
          description: "Presences are correct, but depend on a third node. `rollcall peers` says why the direct link fails."
      - alert: RollcallSeedWithoutLink
        expr: rollcall_seeds_without_link > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has no link to {{ $value }} of its seeds"
          description: "After a restart it may find no peer and form a separate cluster. Correct the address, or remove the seed."
      - alert: RollcallNodeRefused
        expr: increase(rollcall_links_refused_total[5m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} rejects a node: {{ $labels.reason }}"
          description: "The log of {{ $labels.node }} names the node and what to change."
      - alert: RollcallNotReady
        expr: rollcall_ready == 0 unless on (job, instance) rollcall_draining == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} does not become ready"
          description: "GET /ready returns the reason."
      - alert: RollcallClocksDiffer
        expr: >-
          increase(rollcall_negative_lags_total[5m]) > 10
          or increase(rollcall_limits_hit_total{limit="lives_refused"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from another node's"
          description: "Synchronize the clocks of all hosts (NTP). A node whose clock is more than a day ahead is rejected."
      - alert: RollcallUsersRefused
        expr: rate(rollcall_gateway_refused_total{reason=~"unauthorized|connections|channels|rate"}[5m]) > 0.2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects clients: {{ $labels.reason }}"
          description: "The reason unauthorized means invalid tokens or missing permissions. The other reasons are limits."
      - alert: RollcallGatewayOverloaded
        expr: rollcall_gateway_loop_lag_seconds > 0.25 or rate(rollcall_gateway_events_shed_total[2m]) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded: it is behind, or it sheds events"
          description: "Add gateways, lower --update-rate, or split large rooms."
      - alert: RollcallInternalFault
        expr: >-
          increase(rollcall_handler_failures_total[10m]) + increase(rollcall_shard_restarts_total[10m])
          + increase(rollcall_divergences_total[10m]) + increase(rollcall_frames_forged_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a handler failed, a shard restarted, or a replica was corrupt"
          description: "The log has the details. Please report it unless your own handler caused it."
      # Lower the threshold if your certificates are issued for less than six weeks.
      - alert: RollcallCertificateEnds
        expr: rollcall_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.node }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the file; it is loaded automatically. After the expiry, new connections fail."
      - alert: RollcallVersionsDiffer
        expr: count by (job) (count by (job, version) (rollcall_build_info)) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "The nodes run {{ $value }} versions of rollcall"
          description: "They work together, but the upgrade is not finished."
      - alert: RollcallFewDescriptors
        expr: process_open_fds > 0.9 * process_max_fds and on (job, instance) rollcall_links
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open file descriptors, over 90% of its limit"
          description: "Raise LimitNOFILE, or lower --max-connections."
