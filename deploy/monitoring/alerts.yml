# Prometheus alert rules for Shoal. They expect one job for each cluster, named "shoal...".
#
# Only the leader exports cluster-wide series. The rules remove the label "instance" from them, so
# that an alert lasts through a change of leader.
groups:
  - name: shoal
    rules:
      # shoald has already confirmed the fault with repeated probes, so this rule does not wait.
      - alert: ShoalPathBroken
        expr: shoal_path_faults > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            The overlay path between {{ $labels.node }} and {{ $labels.peer }} on {{ $labels.port }}
            is faulty ({{ $labels.code }}, direction {{ $labels.direction }}).
          description: Run `shoal doctor` on a manager to find the cause.

      - alert: ShoalNoLeader
        expr: shoal_raft_has_leader == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The manager {{ $labels.instance }} knows no leader.
          description: Run `shoal status` on that manager to see which managers it cannot reach.

      - alert: ShoalQuorumAtRisk
        expr: >-
          max without (instance) (
            shoal_raft_reachable_voters < shoal_raft_voters
            and shoal_raft_reachable_voters <= floor(shoal_raft_voters / 2) + 1)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Only {{ $value }} managers are reachable, so one more failure loses the quorum.
          description: Run `shoal node ls` on a manager, and restore the unreachable managers.

      - alert: ShoalNodeDown
        expr: max without (instance) (shoal_nodes{state="down"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} of the cluster's nodes are down."
          description: Run `shoal node ls` on a manager, then `shoal doctor` on each down node.

      - alert: ShoalSubnetNearlyFull
        expr: max without (instance) (shoal_ipam_addresses_used / shoal_ipam_addresses) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The subnet {{ $labels.subnet }} of network {{ $labels.network }} is
            {{ $value | humanizePercentage }} full.
          description: >-
            Run `shoal network inspect {{ $labels.network }}` on a manager. Remove unused endpoints,
            or move services to a larger network.

      # A node renews its certificate after 50 to 80% of its validity, however long that is.
      - alert: ShoalCertificateExpiring
        expr: >-
          shoal_certificate_expiry_timestamp_seconds - time() < 0.15 *
          (shoal_certificate_expiry_timestamp_seconds - shoal_certificate_issue_timestamp_seconds)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} has not renewed its certificate in time.
          description: Run `shoal status` on that node to see why the renewal fails.

      - alert: ShoalTasksMissing
        expr: >-
          max without (instance) (shoal_service_desired_replicas - shoal_service_running_replicas)
          > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The service {{ $labels.service }} lacks {{ $value }} of its tasks.
          description: Run `shoal service ps {{ $labels.service }}` on a manager to see the errors.

      - alert: ShoalDnsUpstreamFailing
        expr: >-
          rate(shoal_dns_upstream_failures_total[5m])
          / ignoring (result) rate(shoal_dns_queries_total{result="forwarded"}[5m]) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the DNS queries that {{ $labels.instance }}
            forwards fail.
          description: Run `shoal doctor` on that node to test its upstream DNS servers.

      - alert: ShoalRepeatedRepairs
        expr: increase(shoal_reconcile_repairs_total[15m]) > 10
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} keeps repairing its kernel state.
          description: >-
            Another process probably changes Shoal's interfaces or rules. Run
            `journalctl -u shoald --grep 'repair|restored'` on that node to see which.

      # New tasks and connections fail on such a node. The warnings have hysteresis of their own.
      - alert: ShoalNodeExhausted
        expr: shoal_health_warnings{code=~"(disk|.*-table)-full|(open-files|process)-limit"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The node {{ $labels.instance }} lacks a resource ({{ $labels.code }}).
          description: Run `shoal status` on that node to see the cause and the remedy.

      # Managers show other-nodes for the warnings that those nodes export themselves.
      - alert: ShoalHealthWarning
        expr: >-
          shoal_health_warnings{code!~"other-nodes|(disk|.*-table)-full|(open-files|process)-limit"}
          > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} has the health warning {{ $labels.code }}.
          description: Run `shoal status` on that node to see the cause and the remedy.

      - alert: ShoalScrapeFailing
        expr: up{job=~"shoal.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          description: Run `systemctl status shoald` and `shoal status` on that node.
