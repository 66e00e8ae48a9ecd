# Alerts for rollcall, for Prometheus 2.42 or later. Put all nodes of a cluster into one job, because
# several rules compare them. Clusters that share a job need different values of --cluster-name.
#
#     global: {scrape_interval: 15s, evaluation_interval: 15s}    # at most 1m
#     rule_files: [rules.yml]
#     scrape_configs:
#       - job_name: rollcall
#         static_configs: [{targets: ["10.0.0.1:9100", "10.0.0.2:9100"]}]
groups:
  # Pages. `for` starts again whenever a symptom is absent, so a symptom that can flap only has to
  # occur now, a minute ago, and over two minutes ago.
  # `keep_firing_for` bridges the time until the next symptom fires.
  - name: rollcall
    rules:
      # One series for each node that responds.
      - record: rollcall:node
        expr: topk by (job, instance) (1, rollcall_cluster_info)
      - record: rollcall:known_target
        expr: group by (job, instance, namespace, pod) (last_over_time(rollcall_links[1d]))
      - record: rollcall:shared_job
        expr: group by (job) (up == 1 unless on (job, instance) rollcall:known_target)
      # A target is a node if it was one before, if its pod was, or if its job has only nodes.
      - record: rollcall:target_down
        expr: >-
          (up == 0 and on (job, instance) rollcall:known_target)
          or (up{pod!=""} == 0 and on (job, namespace, pod) rollcall:known_target)
          or (up == 0 and on (job) rollcall:known_target unless on (job) last_over_time(rollcall:shared_job[1d]))
      # The second part covers CAF's exporter, which does not name the lost node.
      - record: rollcall:lost_node
        expr: >-
          count by (job, cluster_name, tracker, peer) (
          (rollcall_replica_down or on (job, instance, tracker) rollcall_replicas{state="down"} > 0)
          * on (job, instance) group_left (cluster_name) rollcall:node)
      - record: rollcall:behind
        expr: (rollcall_peers_behind > 0) * on (job, instance) group_left (cluster_name) rollcall:node
      - record: rollcall:tracker
        expr: (rollcall_presences * 0 + 1) * on (job, instance) group_left (cluster_name) rollcall:node
      - record: rollcall:rejects_cluster_name
        expr: >-
          group by (job, cluster_name) (rollcall:node
          and on (job, instance) irate(rollcall_links_refused_total{reason="cluster_mismatch"}[2m]) > 0)
      # When each node last had each cluster name. A node is known by its name and its pod or address.
      - record: rollcall:member_seen
        expr: >-
          max by (job, cluster_name, node, namespace, pod) (timestamp(rollcall_cluster_info{pod!=""}))
          or max by (job, cluster_name, node, instance) (timestamp(rollcall_cluster_info{pod=""}))
      # The last node of this cluster has since run under another cluster name.
      - record: rollcall:renamed_cluster
        expr: >-
          topk by (job, cluster_name) (1, last_over_time(rollcall:member_seen[25h]))
          < ignoring (cluster_name) group_left () max without (cluster_name) (last_over_time(rollcall:member_seen[25h]))
      - record: rollcall:changes
        expr: >-
          increase(rollcall_joins_total[2m]) + increase(rollcall_leaves_total[2m])
          and rollcall_listed_presences offset 2m
      # Nodes are scraped at different moments, so their counts differ by chance. That noise grows
      # with the square root of the changes, and matters more if there are few scrapes. It never
      # exceeds the changes of a minute.
      - record: rollcall:count_noise
        expr: >-
          sqrt(rollcall:changes) * 4 / count_over_time(rollcall_listed_presences[2m]) < rollcall:changes / 2
          or rollcall:changes / 2
      # A node that sees a user's new presence before it learns of her node's drain lists her twice.
      - record: rollcall:lowest_count
        expr: >-
          min_over_time(rollcall_listed_presences[2m]) - min_over_time(rollcall_leaving_presences[2m])
          or min_over_time(rollcall_listed_presences[2m])

      - alert: RollcallClusterDown
        expr: >-
          group by (job, cluster_name) (last_over_time(rollcall_cluster_info[1d]))
          unless on (job, cluster_name) rollcall:node
          unless on (job, cluster_name) rollcall:renamed_cluster
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster {{ $labels.cluster_name }} responds"
          description: "Read the logs of its last processes. If the cluster was retired, silence this alert for a day."
      - alert: RollcallNodeDown
        expr: max without (instance) (rollcall:target_down{pod!=""}) or rollcall:target_down{pod=""}
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "The node {{ or $labels.pod $labels.instance }} does not respond"
          description: "Check the process and its host. If the node was retired, remove it from the scrape targets."
      # This also covers a dead node that service discovery has removed from the targets.
      - alert: RollcallReplicaDown
        expr: >-
          rollcall:lost_node
          and max_over_time(rollcall:lost_node[30s] offset 45s)
          and max_over_time(rollcall:lost_node[1m] offset 2m)
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.peer "A node" }} was lost without a graceful shutdown'
          description: "Its presences are hidden on {{ $value }} node(s). If it is gone for good, silence its label peer."
      # Only nodes that have run for a minute count, so a deploy cannot make the numbers differ.
      - alert: RollcallNodesNotLinked
        expr: >-
          -((max_over_time(rollcall_links[1m]) + 1) * on (job, instance) group_left (cluster_name) rollcall:node
          - on (job, cluster_name) group_left ()
          count by (job, cluster_name) (rollcall:node and rollcall:node offset 1m)) > 0
        for: 1m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has no link to {{ $value }} running node(s)"
          description: "Its lists lack their presences. Run `rollcall peers` on its host to see the reason."
      - alert: RollcallNodeBehind
        expr: >-
          rollcall:behind
          and max_over_time(rollcall:behind[30s] offset 45s)
          and max_over_time(rollcall:behind[1m] offset 2m)
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} shows outdated presences of {{ $value }} peer(s)"
          description: "Run `rollcall peers` on its host. Check the bandwidth and the MTU of the path to that peer."
      # For two minutes, the lowest count of one node was above the highest count of another.
      - alert: RollcallListsDiffer
        expr: >-
          max by (job, cluster_name, tracker) ((rollcall:lowest_count - rollcall:count_noise)
          * on (job, instance) group_left (cluster_name) rollcall:node)
          - min by (job, cluster_name, tracker) ((max_over_time(rollcall_listed_presences[2m]) + rollcall:count_noise)
          * on (job, instance) group_left (cluster_name) rollcall:node) > 0
        for: 15s
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "The nodes of {{ $labels.cluster_name }} list different presences in {{ $labels.tracker }}"
          description: "Compare rollcall_listed_presences to find the node, then read its log and run `rollcall peers` on its host."
      - alert: RollcallNoCommonTracker
        expr: >-
          (rollcall:node and on (job, instance) rollcall_links > 0
          and on (job, cluster_name) count by (job, cluster_name) (rollcall:tracker) > 1)
          unless on (job, instance)
          (rollcall:tracker and on (job, cluster_name, tracker) count by (job, cluster_name, tracker) (rollcall:tracker) > 1)
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} shares no tracker with the other nodes"
          description: "It is linked but exchanges no presences. Set the same --tracker on all nodes."
      # A node that runs several trackers shows that their different names are intended.
      - alert: RollcallTrackersDiffer
        expr: >-
          group by (job, cluster_name) (rollcall:tracker unless on (job, cluster_name, tracker)
          (rollcall:tracker and on (job, instance) count by (job, instance) (rollcall:tracker) > 1))
          * count by (job, cluster_name) (group by (job, cluster_name, tracker) (rollcall:tracker)) > 1
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster_name }} is split into groups of nodes that share no tracker"
          description: "Set the same --tracker on all nodes. If the groups are separate applications, give each its own cluster."
      # Clusters may share a job, but then they do not keep dialing each other.
      - alert: RollcallClusterNamesDiffer
        expr: >-
          rollcall:rejects_cluster_name
          and max_over_time(rollcall:rejects_cluster_name[1m] offset 30s)
          and max_over_time(rollcall:rejects_cluster_name[1m] offset 2m)
          and on (job) count by (job) (group by (job, cluster_name) (rollcall:node)) > 1
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster_name }} keeps rejecting nodes that have another cluster name"
          description: "The event cluster_mismatch in the log names them. Set the same --cluster-name, or correct their seeds."
      - alert: RollcallNotReady
        expr: rollcall_ready == 0 unless on (job, instance) rollcall_draining == 1
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} does not become ready"
          description: "GET /ready returns the reason."
      - alert: RollcallInternalFault
        expr: >-
          increase(rollcall_handler_failures_total[10m]) + increase(rollcall_shard_restarts_total[10m])
          + increase(rollcall_divergences_total[10m]) + increase(rollcall_frames_forged_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a handler failed, a shard restarted, or a replica was corrupt"
          description: "The log has the details. Please report it unless your own handler caused it."

  - name: rollcall-warnings
    rules:
      # Counts the scrapes at which links had been lost, so that one outage of many links is one.
      # A restart also changes the counter, and does not count.
      - alert: RollcallLinksFlapping
        expr: changes(rollcall_links_lost_total[10m]) - resets(rollcall_links_lost_total[10m]) >= 4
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
      # The reason unreachable counts handshakes that timed out, which any pause causes.
      - alert: RollcallNodeRefused
        expr: increase(rollcall_links_refused_total{reason!="unreachable"}[5m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} rejects a node: {{ $labels.reason }}"
          description: "The log of {{ $labels.node }} names the node and what to change."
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
      # A few requests fail in every crash, and a single one is all of a quiet service's.
      - alert: RollcallRequestsFailing
        expr: >-
          sum without (result) (increase(rollcall_requests_total{result!="ok"}[5m])) > 10
          > 0.05 * sum without (result) (increase(rollcall_requests_total[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: more than 5% of the requests to the workers of {{ $labels.tracker }} fail"
          description: "The label result of rollcall_requests_total says how. With not_delivered, workers are missing or overloaded. With outcome_unknown, they hang or crash. With failed, they reply with errors."
      - alert: RollcallGatewayOverloaded
        expr: rollcall_gateway_loop_lag_seconds > 0.25 or rate(rollcall_gateway_events_shed_total[2m]) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded: it is behind, or it sheds events"
          description: "Add gateways, lower --update-rate, or split large rooms."
      - alert: RollcallBansNotSaved
        expr: rollcall_gateway_ban_save_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot save its bans"
          description: "They still apply, but a restart of all gateways would lose the newest. The log names the cause."
      - alert: RollcallBridgeFailing
        # `printed` counts values that were converted to strings, which is normal.
        expr: >-
          group by (job, instance, node) (
          (rollcall_bridge_active == 1 and rollcall_bridge_links == 0) or rollcall_bridge_not_shown > 0
          or increase(rollcall_bridge_losses_total{reason!="printed"}[10m]) > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} reaches no Erlang node, or drops Phoenix presences"
          description: "Look for erlang_not_reached, presence_rejected and bridge_losses in the log."
      - alert: RollcallNearLimit
        expr: >-
          rollcall_limit_usage_ratio > 0.9
          or label_replace(rollcall_gateway_connections / rollcall_gateway_max_connections > 0.9,
          "limit", "max_connections", "", "")
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of {{ $labels.limit }}"
          description: "Raise that limit on all nodes. For max_connections, you can also add gateways."
      - alert: RollcallFewDescriptors
        expr: process_open_fds > 0.9 * process_max_fds and on (job, instance) rollcall_links
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open file descriptors, over 90% of its limit"
          description: "Raise LimitNOFILE, or lower --max-connections."
      - alert: RollcallJournalLost
        expr: increase(rollcall_journal_lost_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot write its journal"
          description: "Check that the disk is neither full nor too slow. `rollcall why` will miss these changes."
      # Lower the threshold if your certificates are issued for less than six weeks.
      - alert: RollcallCertificateEnds
        expr: rollcall_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: >-
            The {{ $labels.certificate }} certificate of {{ $labels.node }}
            {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}
          description: "Replace the file; it is loaded automatically. After the expiry, new connections fail."
      - alert: RollcallReloadFailed
        expr: rollcall_tls_reload_failed == 1 or rollcall_gateway_reload_failed == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificate or key files"
          description: "It runs with the previous ones, but its next start will fail. The log says what is wrong."
      - alert: RollcallCAsDiffer
        expr: >-
          count by (job, cluster_name, fingerprint) (rollcall_tls_ca_info * on (job, instance) group_left (cluster_name) rollcall:node)
          < on (job, cluster_name) group_left () count by (job, cluster_name) (rollcall:node)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} node(s) of {{ $labels.cluster_name }} trust the CA {{ $labels.fingerprint }}"
          description: "Links stay up, but may fail to reconnect. Compare rollcall_tls_ca_info, and give all nodes the same --tls-ca."
      - alert: RollcallVersionsDiffer
        expr: >-
          count by (job, cluster_name) (count by (job, cluster_name, version) (
          rollcall_build_info * on (job, instance) group_left (cluster_name) rollcall_cluster_info)) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "The nodes run {{ $value }} versions of rollcall"
          description: "They work together, but the upgrade is not finished."
