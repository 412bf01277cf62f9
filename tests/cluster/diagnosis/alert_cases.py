"""Input for `promtool test rules`: for each alert, series that fire it and a near miss."""

# Each case is: the alert, the series that fire it, and changes to them that must keep it silent.
# Values are in promtool's notation, one each minute. The alerts are read after 40 minutes.
CASES = [
    ("ShoalPathBroken", {"shoal_path_faults": "1x40"}, {"shoal_path_faults": "1x38 stale"}),
    ("ShoalNoLeader", {"shoal_raft_has_leader": "0x40"}, {"shoal_raft_has_leader": "1x39 0"}),
    ("ShoalQuorumAtRisk", {"shoal_raft_voters": "5x40", "shoal_raft_reachable_voters": "3x40"},
     {"shoal_raft_reachable_voters": "4x40"}),
    ("ShoalQuorumAtRisk", {"shoal_raft_voters": "3x40", "shoal_raft_reachable_voters": "2x40"},
     {"shoal_raft_voters": "1x40", "shoal_raft_reachable_voters": "1x40"}),
    # The leader changes a minute before the end, which must not restart the alert's wait.
    ("ShoalNodeDown", {'shoal_nodes{state="down",instance="a"}': "1x38 stale",
                       'shoal_nodes{state="down",instance="b"}': "_x39 1 1"},
     {'shoal_nodes{state="down",instance="b"}': "_x39 0 0"}),
    ("ShoalSubnetNearlyFull",
     {"shoal_ipam_addresses": "253x40", "shoal_ipam_addresses_used": "230x40"},
     {"shoal_ipam_addresses_used": "220x40"}),
    ("ShoalCertificateExpiring", {"shoal_certificate_issue_timestamp_seconds": "0x40",
                                  "shoal_certificate_expiry_timestamp_seconds": "2600x40"},
     {"shoal_certificate_expiry_timestamp_seconds": "3000x40"}),
    ("ShoalTasksMissing",
     {"shoal_service_desired_replicas": "3x40", "shoal_service_running_replicas": "2x40"},
     {"shoal_service_running_replicas": "3x35 2x4"}),
    ("ShoalDnsUpstreamFailing", {'shoal_dns_queries_total{result="forwarded"}': "0+100x40",
                                 "shoal_dns_upstream_failures_total": "0+50x40"},
     {"shoal_dns_upstream_failures_total": "0+5x40"}),
    ("ShoalRepeatedRepairs", {"shoal_reconcile_repairs_total": "0+1x40"},
     {"shoal_reconcile_repairs_total": "0x30 50x9"}),
    ("ShoalHealthWarning", {'shoal_health_warnings{code="clock-skew"}': "1x40",
                            'shoal_health_warnings{code="other-nodes"}': "1x40"},
     {'shoal_health_warnings{code="clock-skew"}': "1x38 stale"}),
    *(("ShoalNodeExhausted", {f'shoal_health_warnings{{code="{code}"}}': "1x40"},
       {f'shoal_health_warnings{{code="{code}"}}': "1x38 stale"})
      for code in ("disk-full", "conntrack-table-full", "neighbor-table-full", "open-files-limit",
                   "process-limit")),
    ("ShoalScrapeFailing", {'up{job="shoal"}': "0x40", 'up{job="other"}': "0x40"},
     {'up{job="shoal"}': "1x39 0"}),
]


def rule_test(series, firing):
    return {"interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{
                "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "40m",
                "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1}
                                for name in firing]}]}


def rule_tests(rule_file):
    tests = []
    for alert, series, changes in CASES:
        tests += [rule_test(series, [alert]), rule_test(series | changes, [])]
    return {"rule_files": [str(rule_file)], "evaluation_interval": "1m", "tests": tests}
