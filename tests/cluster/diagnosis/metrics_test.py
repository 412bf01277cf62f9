#!/usr/bin/env python3
"""A real Prometheus scrapes a lab, with the alert rules and the dashboard that Shoal ships."""
import json
import os
import re
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from alert_cases import CASES, rule_tests
import forge
from containers import ContainerdTest, main, root_file_system
from docker_api import PACKAGES
from lab import SOURCE, ClusterTest, run, slow, wait_until
from path_faults import PathFaults
from workload import Workload

TOOLS = PACKAGES / "prometheus/usr/bin"
MONITORING = SOURCE / "deploy/monitoring"
PORT = 9323
MAX_NAMED = 100
MEGABYTE = 1_000_000


def configuration(directory):
    """Returns a context in which the daemons that the lab starts serve metrics."""
    file = Path(directory, "shoald.toml")
    file.write_text(f'metrics-addr = ":{PORT}"\n')
    return mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=str(file))


class Scrape:
    def __init__(self, lab, host):
        self.text = lab.on(host, "curl", "-sSf", f"http://127.0.0.1:{PORT}/metrics").stdout
        self.names = set(re.findall(r"^# TYPE (\S+)", self.text, re.M))

    def series(self, name, **wanted):
        found = [(dict(re.findall(r'(\w+)="((?:\\.|[^"])*)"', labels)), float(value))
                 for labels, value in re.findall(rf"^{name}(\{{.*\}})? (\S+)$", self.text, re.M)]
        return [each for each in found if wanted.items() <= each[0].items()]

    def value(self, name, **wanted):
        return sum(value for _, value in self.series(name, **wanted))

    def complaints(self):
        done = run(TOOLS / "promtool", "check", "metrics", input=self.text, stdin=None, check=False)
        return done.returncode, done.stdout + done.stderr


class Rules(unittest.TestCase):
    def test_promtool_accepts_the_configuration_and_the_rules(self):
        run(TOOLS / "promtool", "check", "config", "--lint-fatal", MONITORING / "prometheus.yml")

    def test_each_alert_fires_and_ignores_a_near_miss(self):
        rules = MONITORING / "alerts.yml"
        self.assertEqual({case[0] for case in CASES},
                         set(re.findall(r"- alert: (\w+)", rules.read_text())))
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump(rule_tests(rules), file)
            file.flush()
            run(TOOLS / "promtool", "test", "rules", file.name)


class OneHost(ClusterTest):
    HOSTS = 1
    JOIN = False

    def warnings(self):
        return [each["Code"] for each in self.lab.json("h1", "status", "--json")["Health"] or []]

    def test_off_by_default_then_a_busy_port_then_a_locked_manager(self):
        self.assertEqual(self.lab.on("h1", "ss", "-Hltn").stdout, "")

        holder = self.lab.start("h1", "socat", f"TCP4-LISTEN:{PORT}", "/dev/null")
        self.addCleanup(holder.communicate)
        self.addCleanup(holder.terminate)
        wait_until(lambda: self.lab.on("h1", "ss", "-Hltn").stdout, "the port is taken")
        with configuration(self.enterContext(tempfile.TemporaryDirectory())):
            self.lab.environment["SHOAL_LAB_CONFIG"] = os.environ["SHOAL_LAB_CONFIG"]
        self.lab("restart", "h1")
        wait_until(lambda: "metrics-unavailable" in self.warnings(), "the daemon warns")
        holder.terminate()
        wait_until(lambda: "metrics-unavailable" not in self.warnings(), "the warning clears")

        alone = Scrape(self.lab, "h1")
        self.assertEqual(alone.complaints(), (0, ""))
        self.assertEqual(alone.value("shoal_node_info", role="none"), 1)
        self.assertEqual(self.lab.on("h1", "curl", "-so", "/dev/null", "-w", "%{http_code}",
                                     f"http://127.0.0.1:{PORT}/").stdout, "404")

        self.lab.shoal("h1", "init", "--autolock", "--advertise-addr",
                       self.lab.env("h1")["ADDRESS"])
        self.lab("restart", "h1")
        wait_until(lambda: Scrape(self.lab, "h1").value("shoal_health_warnings",
                                                        code="manager-locked"),
                   "the locked manager reports its warning")


class Cluster(ContainerdTest):
    """h1 and h2 are managers, and h3 is a worker. Prometheus runs on h1."""
    CLEAR = True
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        with configuration(cls.enterClassContext(tempfile.TemporaryDirectory())):
            super().setUpClass()
        root_file_system(cls.files / "root.tar")
        for host in ("h2", "h3"):
            cls.lab.shoal(host, "import", cls.files / "root.tar", "busybox")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "net")
        cls.serve("web", "--network", "net", "--mode", "global",
                  "--constraint", "node.hostname!=h1")

        targets = [f"{cls.lab.env(host)['ADDRESS']}:{PORT}" for host in cls.hosts]
        (cls.files / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(MONITORING / "alerts.yml")],
            "scrape_configs": [{"job_name": "shoal", "static_configs": [{"targets": targets}]}]}))
        prometheus = cls.lab.start(
            "h1", TOOLS / "prometheus", f"--config.file={cls.files}/prometheus.yml",
            f"--storage.tsdb.path={cls.files}/data", "--web.listen-address=127.0.0.1:9090",
            "--log.level=error")
        cls.addClassCleanup(prometheus.communicate)
        cls.addClassCleanup(prometheus.kill)

    @classmethod
    def serve(cls, name, *flags):
        cls.lab.shoal("h1", "service", "create", "--name", name, "--stop-grace-period", "0s",
                      *flags, "busybox", "httpd", "-f", "-h", "/www")

    def prometheus(self, path, *options):
        return json.loads(self.lab.on("h1", "curl", "-sS", "--fail-with-body", *options,
                                      f"http://127.0.0.1:9090/api/v1/{path}").stdout)["data"]

    def query(self, expression):
        return self.prometheus("query", "--data-urlencode", f"query={expression}")["result"]

    def alerts(self):
        return self.prometheus("alerts")["alerts"]

    def wait_until_healthy(self):
        wait_until(lambda: self.query('count(up == 1) == 3 and sum(shoal_paths{state="healthy"})'
                                      " >= 2") and not self.alerts(),
                   "Prometheus sees healthy paths, and no alert is pending", 60)

    def leader(self):
        def scrape():
            scrapes = (Scrape(self.lab, host) for host in ("h1", "h2"))
            return next((each for each in scrapes if each.value("shoal_raft_is_leader")), None)
        return wait_until(scrape, "a manager leads")

    def test_a_blocked_port_fires_the_path_alert(self):
        self.wait_until_healthy()
        # This test runs first, so the range covers only the start of the healthy lab.
        self.assertEqual(self.query('last_over_time(ALERTS{alertstate="firing"}[1h])'), [],
                         "an alert fired while the lab was healthy")
        with PathFaults(self.lab).blocked("h2", "h3", "4789/udp"):
            def outbound():
                return [each for each in self.alerts() if each["state"] == "firing"
                        and each["labels"].get("direction") == "outbound"]
            [alert] = wait_until(outbound, "the alert fires", 60)
            self.assertEqual(alert["labels"]["alertname"], "ShoalPathBroken")
            self.assertIn("between h2 and h3 on 4789/udp", alert["annotations"]["summary"])
            wait_until(lambda: self.query('shoal_health_warnings{code="path-broken"}'),
                       "the warning is exported")
            faulty = Scrape(self.lab, "h2")
        self.wait_until_healthy()

        spoofer = Workload(self, "h3", "spoofer").attach("net")
        tagged = forge.frame(forge.BROADCAST, "02:00:00:00:00:99", forge.IPV4, bytes(46),
                             [(forge.VLAN, 0)] * 3)
        spoofer.run("python3", "-SB", forge.__file__, "send", spoofer.ifname(), tagged.hex())
        drops = Scrape(self.lab, "h3")
        self.assertEqual(
            [drops.value("shoal_network_drops_total", network="net", reason="stacked_vlan"),
             drops.value("shoal_endpoint_drops_total", network="net", endpoint="spoofer")], [1, 1])

        self.network("sealed", "--opt", "encrypted")
        client, server = (Workload(self, host, host).attach("sealed") for host in ("h2", "h3"))
        client.wait_to_reach(server.ip4())
        wait_until(lambda: Scrape(self.lab, "h2").value(
            "shoal_tunnel_round_trip_seconds", peer="h3", relay=""), "the tunnel has a direct path")

        floating = self.lab.env("h1")["ADDRESS"].rsplit(".", 1)[0] + ".245"
        self.lab.shoal("h1", "service", "create", "-d", "--name", "floats", "--replicas", "0",
                       "-p", "8098:80", "-l", f"shoal.floating={floating}", "busybox")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "floats")
        wait_until(lambda: Scrape(self.lab, "h2").series("shoal_floating_ip_held"),
                   "h2 knows the floating IP")

        self.lab.shoal("h1", "service", "create", "--detach", "--name", "audited", "--replicas=0",
                       "--publish", "8070:80", "--label", "shoal.policy=audit", "busybox")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "audited")
        wait_until(lambda: Scrape(self.lab, "h1").series("shoal_policy_connections_total"),
                   "the policy has counters")

        # Some metrics exist only during a fault.
        exported = faulty.names.union(*(Scrape(self.lab, host).names for host in self.hosts))
        page = (SOURCE / "docs/reference/metrics.md").read_text()
        self.assertEqual(exported, set(re.findall(r"`((?:shoal|process)_\w+)`", page)))
        self.assertEqual(faulty.complaints(), (0, ""))
        rules = (MONITORING / "alerts.yml").read_text()
        self.assertLessEqual(set(re.findall(r"\bshoal_\w+", rules)), exported)

    def test_every_query_of_the_dashboard_returns_data(self):
        dashboard = json.loads((MONITORING / "dashboard.json").read_text())
        queries = [target["expr"] for panel in dashboard["panels"]
                   for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 20)
        for variable in dashboard["templating"]["list"][1:]:
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)",
                                           variable["query"]).groups()
            queries.append(f"count by ({label}) ({selector})")
        for query in queries:
            for name, value in (("$job", "shoal"), ("$instance", ".+"), ("$__rate_interval", "1m")):
                query = query.replace(name, value)
            wait_until(lambda: [each for each in self.query(query) if each["value"][1] != "NaN"],
                       f"data for {query}")

    def test_only_the_leader_reports_the_cluster(self):
        wait_until(lambda: self.leader().value("shoal_sessions") == 3, "all nodes have sessions")
        leader = self.leader()
        self.assertEqual([leader.value("shoal_raft_voters"),
                          leader.value("shoal_nodes", state="ready"),
                          leader.value("shoal_service_desired_replicas", service="web"),
                          leader.value("shoal_service_running_replicas", service="web"),
                          leader.value("shoal_ipam_addresses_used", network="net")],
                         [2, 3, 2, 2, 3])
        for host in self.hosts:
            scrape = Scrape(self.lab, host)
            self.assertEqual(scrape.complaints(), (0, ""))
            self.assertEqual("shoal_nodes" in scrape.names,
                             scrape.value("shoal_raft_is_leader") == 1)
            self.assertEqual(scrape.value("shoal_node_info", node=host), 1)
            self.assertGreater(scrape.value("shoal_certificate_expiry_timestamp_seconds"),
                               time.time())

    @slow
    def test_series_are_bounded_and_vanish_with_their_objects(self):
        before = len(self.leader().series("shoal_ipam_addresses"))
        names = [f"many{i}" for i in range(MAX_NAMED + 5)]
        self.lab.on("h1", "sh", "-ec", 'for n; do shoal network create -d overlay "$n"; done', "sh",
                    *names, timeout=180)
        crowded = self.leader()
        self.lab.shoal("h1", "network", "rm", *names)
        self.assertEqual(len(crowded.series("shoal_ipam_addresses")), MAX_NAMED + 1)
        self.assertEqual(crowded.value("shoal_folded_objects", kind="subnet"), before + 5)
        self.assertTrue(crowded.series("shoal_ipam_addresses", network="net"))
        self.assertTrue(crowded.series("shoal_ipam_addresses", network="_other"))
        self.assertNotRegex(self.leader().text, 'many|"_other"')
        # Only the cluster's ID may appear. Those of tasks and endpoints would grow without bound.
        self.assertNotRegex(Scrape(self.lab, "h3").text, r'(?<!cluster_id)="[^"]*[a-z0-9]{25}')

    @slow
    def test_traffic_is_counted_and_outlasts_its_task(self):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable",
                       "--opt", "encrypted", "secret")
        self.lab.shoal("h1", "service", "create", "--name", "source", "--network", "secret",
                       "--stop-grace-period", "0s", "--constraint", "node.hostname==h3", "busybox",
                       "sh", "-c", f"head -c {MEGABYTE} /dev/zero >/www/big; exec httpd -f -h /www")
        client = Workload(self, "h2", "client").attach("secret")
        wait_until(lambda: client.run("curl", "-sfm", 10, "-o", "/dev/null", "http://source/big"),
                   "the client downloads a megabyte")

        def sent():
            scrape = Scrape(self.lab, "h3")
            return [scrape.value("shoal_service_bytes_total", service="source",
                                 direction="transmit"),
                    scrape.value("shoal_network_bytes_total", network="secret",
                                 direction="transmit"),
                    scrape.value("shoal_tunnel_bytes_total", direction="transmit")]
        wait_until(lambda: min(sent()) > MEGABYTE, "h3 counts the megabyte")
        receiver = Scrape(self.lab, "h2")
        self.assertGreater(receiver.value("shoal_network_bytes_total", network="secret",
                                          direction="receive"), MEGABYTE)
        self.assertLess(receiver.value("shoal_network_bytes_total", network="secret",
                                       direction="transmit"), MEGABYTE)
        self.assertGreater(receiver.value("shoal_dns_queries_total", result="local"), 0)
        wait_until(lambda: Scrape(self.lab, "h2").value("shoal_tunnel_handshakes_total") > 0,
                   "h2's next full pass copies the tunnel's counters")

        client.detach("secret")
        self.lab.shoal("h1", "service", "scale", "source=0")
        wait_until(lambda: len(self.lab.endpoint_names("h1", "secret")) <= 1, "the task is gone")
        self.assertGreater(min(sent()[:2]), MEGABYTE)
        self.lab.shoal("h1", "service", "rm", "source")
        self.lab.shoal("h1", "network", "rm", "secret")
        wait_until(lambda: not re.search('"source"|"secret"', Scrape(self.lab, "h3").text),
                   "the series of the service and the network vanish")

    def test_a_repair_is_counted(self):
        def repairs():
            return Scrape(self.lab, "h3").value("shoal_reconcile_repairs_total")
        before = repairs()
        self.lab.on("h3", "nft", "delete table inet shoal")
        wait_until(lambda: repairs() > before, "h3 counts a repair")

    @slow
    def test_without_a_quorum_nodes_still_answer(self):
        self.lab("stop", "h2")
        self.addCleanup(self.lab, "start", "h2")
        wait_until(lambda: Scrape(self.lab, "h1").series("shoal_raft_has_leader") == [({}, 0)],
                   "h1 reports that it has no leader")
        self.assertNotIn("shoal_nodes", Scrape(self.lab, "h1").names)
        wait_until(lambda: Scrape(self.lab, "h3").series("shoal_session_up") == [({}, 0)],
                   "h3 reports that it has no session")


if __name__ == "__main__":
    main()
