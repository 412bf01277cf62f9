#!/usr/bin/env python3
"""Plants one fault at a time, and requires `doctor` or `why` to name exactly that cause."""
import contextlib
import json

import search_path  # noqa: F401
from clocks import Clocks
from containers import ContainerdTest, main, root_file_system
from lab import ClusterTest, Refused, slow, wait_until
from path_faults import PathFaults
from workload import Workload

# A fault reaches the managers' view of a node after three heartbeats, or gossip's after a probe.
NOTICE_SECONDS = 45


def eventually(check, what, deadline=NOTICE_SECONDS):
    """Repeats a function until its assertions hold, and returns its result."""
    def attempt():
        try:
            return [check()]
        except AssertionError as failure:
            raise Refused(failure) from failure
    return wait_until(attempt, what, deadline)[0]


class Diagnosis:
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.faults = PathFaults(cls.lab)

    def report(self, host, *command):
        done = self.lab.shoal(host, *command, "--json", check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        self.assertTrue(done.stdout, done.stderr)
        return done.returncode, json.loads(done.stdout)

    def problems(self, host="h1"):
        code, report = self.report(host, "doctor")
        found = [each for each in report["Findings"] if each["Severity"] != "note"]
        self.assertEqual((code, report["Healthy"]), (1, False) if found else (0, True), report)
        return found

    def wait_until_healthy(self):
        eventually(lambda: self.assertEqual(self.problems(), []), "doctor finds nothing")

    def doctor_names(self, code, *words, host="h1", deadline=0, only=True):
        """Returns the finding. Without a deadline, doctor's first run must have it."""
        def named():
            problems = self.problems(host)
            found = [each for each in problems if each["Code"] == code
                     and all(word in each["Summary"] for word in words)]
            self.assertTrue(found, f"no {code} with {words} among {problems}")
            if only:
                self.assertEqual(problems, found[:1])
            self.assertTrue(found[0]["Evidence"] and found[0]["Remedy"], found[0])
            return found[0]
        return eventually(named, f"doctor names {code}", deadline) if deadline else named()

    def why_names(self, source, destination, code, *words, host="h1"):
        status, report = self.report(host, "why", source, destination)
        self.assertEqual((status, report["Reachable"]), (1, False), report)
        cause = report["Cause"]
        self.assertEqual(cause["Code"], code, report)
        for word in words:
            self.assertIn(word, " ".join([cause["Summary"], *cause["Evidence"]]))
        self.assertTrue(cause["Remedy"])
        self.assertIn("failed", [hop["Result"] for hop in report["Hops"]])
        return cause

    def wait_until_reachable(self, source, destination):
        def reachable():
            status, report = self.report("h1", "why", source, destination)
            self.assertEqual((status, report["Reachable"], report["Cause"]), (0, True, None))
            self.assertNotIn("failed", [hop["Result"] for hop in report["Hops"]])
        eventually(reachable, f"why finds that {source} reaches {destination}")


def direction(sender, receiver, both):
    return (sender, receiver, "both directions") if both else (f"from {sender} to {receiver}",)


class Paths(Diagnosis, ClusterTest):
    """h1 is the manager, and the faults lie between the workers h2 and h3."""
    CLEAR = True
    HOSTS = 3

    def pair(self, *flags):
        self.network("net", *flags)
        client = Workload(self, "h2", "client").attach("net")
        server = Workload(self, "h3", "server").attach("net")
        server.serve("sink", 7)
        self.wait_until_reachable("client", "server:7")
        return client, server

    @slow
    def test_each_port_between_workers_blocked_in_one_direction_and_in_both(self):
        for port in ("4789/udp", "7947/udp", "7946/udp", "7946/tcp"):
            for both in (False, True):
                with self.subTest(port=port, both=both):
                    self.wait_until_healthy()
                    with self.faults.blocked("h2", "h3", port, both):
                        self.doctor_names("port-blocked", port, *direction("h2", "h3", both))

    @slow
    def test_why_names_the_blocked_port_of_the_data_path(self):
        for port, flags in (("4789/udp", ()), ("7947/udp", ("--opt", "encrypted"))):
            client, server = self.pair(*flags)
            for sender, receiver, both in (("h2", "h3", False), ("h3", "h2", False),
                                           ("h2", "h3", True)):
                with self.subTest(port=port, sender=sender, both=both):
                    self.wait_until_reachable("client", "server:7")
                    with self.faults.without_relay(), \
                            self.faults.blocked(sender, receiver, port, both):
                        self.why_names("client", "server:7", "port-blocked", port,
                                       *direction(sender, receiver, both))
            self.doCleanups()

    def test_a_port_blocked_by_the_receivers_firewall(self):
        self.wait_until_healthy()
        with self.faults.on_host("h3", "input", "udp dport 4789 drop"):
            found = self.doctor_names("port-blocked", "4789/udp", "h3")
            self.assertIn("admin", " ".join([*found["Evidence"], found["Remedy"]]))

    def test_an_mtu_black_hole(self):
        client, server = self.pair()
        with self.faults.black_hole("h2", "h3", match="meta l4proto udp"):
            self.assertEqual((client.ping(server.ip4(), 100), client.ping(server.ip4(), 1400)),
                             ("ok", "lost"))
            self.why_names("client", "server:7", "mtu-black-hole")
            self.doctor_names("mtu-black-hole", "h2", "h3")

    @slow
    def test_an_mtu_black_hole_that_the_overlay_has_adapted_to(self):
        client, _ = self.pair()
        with self.faults.black_hole("h2", "h3"):
            wait_until(lambda: client.link()["mtu"] < 1300, "the MTU falls", NOTICE_SECONDS)
            self.wait_until_reachable("client", "server:7")
            self.doctor_names("mtu-black-hole", "h2", "h3", deadline=NOTICE_SECONDS)

    def test_tcp_corrupted_while_ping_passes(self):
        self.wait_until_healthy()
        client, server = self.pair()
        with self.faults.tcp_corrupted("h2", "h3"):
            self.assertEqual((client.ping(server.ip4(), 100), client.probe(server.ip4(), 7)),
                             ("ok", "lost"))
            cause = self.why_names("client", "server:7", "tcp-corrupted", "h2", "h3")
            self.assertIn("ethtool", cause["Remedy"])
            self.doctor_names("tcp-corrupted", "h2", "h3")

    def test_packet_loss_is_named_and_no_other_cause(self):
        self.pair()
        with self.faults.lossy("h2", "h3", 20, both=True):
            self.why_names("client", "server:7", "packet-loss", "h2", "h3", "%")
            self.doctor_names("packet-loss", "%", "between h2 and h3")
            paths = self.report("h1", "doctor")[1]["Paths"]
        self.assertEqual({(each["From"], each["To"], each["Transport"])
                          for each in paths if each["Lost"]},
                         {(*pair, transport) for pair in (("h2", "h3"), ("h3", "h2"))
                          for transport in ("underlay", "vxlan")})
        for each in paths:
            self.assertTrue(each["Sent"] and each["RoundTripMicroseconds"], each)

    def test_a_second_machine_with_a_nodes_address(self):
        self.wait_until_healthy()
        with self.faults.duplicate_address("h3", announced=False):
            self.doctor_names("address-conflict", "h3", self.lab.env("h3")["ADDRESS"], host="h3")

    @slow
    def test_a_duplicate_address_is_no_stopped_daemon(self):
        self.wait_until_healthy()
        self.addCleanup(self.wait_until_healthy)
        with self.faults.duplicate_address("h3"):
            wait_until(lambda: self.lab.json("h1", "node", "inspect", "h3")[0]["Status"]["State"]
                       == "down", "h3 loses its session", NOTICE_SECONDS)
            self.doctor_names("address-conflict", "h3", host="h3")
            found, = self.problems()
            self.assertIn("another machine", found["Summary"].lower())


@slow
class Managers(Diagnosis, ClusterTest):
    CLEAR = True
    HOSTS = 4
    MANAGERS = 3

    def setUp(self):
        self.wait_until_healthy()

    def test_the_cluster_port_blocked_between_managers(self):
        for both in (False, True):
            self.wait_until_healthy()
            with self.subTest(both=both), self.faults.blocked("h2", "h3", "2377/tcp", both):
                self.doctor_names("port-blocked", "2377/tcp", *direction("h2", "h3", both),
                                  only=False)

    def test_the_cluster_port_blocked_for_a_worker(self):
        with contextlib.ExitStack() as faults:
            for manager in self.hosts[:3]:
                faults.enter_context(self.faults.blocked("h4", manager, "2377/tcp"))
            for host in ("h1", "h4"):
                self.doctor_names("port-blocked", "2377/tcp", "h4", host=host,
                                  deadline=NOTICE_SECONDS, only=False)

    def test_the_replies_of_the_cluster_port_blocked_for_a_worker(self):
        with contextlib.ExitStack() as faults:
            for manager in self.hosts[:3]:
                faults.enter_context(self.faults.in_fabric(manager, "h4", "tcp sport 2377 drop"))
            self.doctor_names("port-blocked", "2377/tcp", "h4", deadline=NOTICE_SECONDS, only=False)

    def test_clock_skew(self):
        clocks = Clocks(self.lab, self.hosts)
        self.addClassCleanup(clocks.close)
        self.lab("restart", "h4")
        self.wait_until_healthy()
        self.addCleanup(clocks.set, 0)
        for seconds in (90, -90):
            clocks.set(seconds, "h4")
            self.assertEqual(self.doctor_names("clock-skew", "h4")["Nodes"][0], "h4")

    def test_lost_quorum(self):
        self.addCleanup(self.lab, "start", "h2", "h3")
        self.lab("kill", "h2", "h3")
        self.doctor_names("quorum-lost", deadline=NOTICE_SECONDS, only=False)


class Workloads(Diagnosis, ContainerdTest):
    CLEAR = True
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "busybox.tar")
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "busybox.tar", "busybox")
        for network in ("front", "back"):
            cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", network)
        cls.lab.shoal("h1", "run", "-d", "--name", "client", "--network", "front", "busybox",
                      "sleep", "3600")

    def container(self, host, name, flags, *command):
        self.lab.shoal(host, "run", "-d", "--name", name, *flags, "busybox", *command)
        self.addCleanup(self.lab.shoal, host, "rm", "-f", name)

    def service(self, name, flags, *command):
        self.lab.shoal("h1", "service", "create", "--name", name, "--network", "front",
                       "--stop-grace-period", "0s", "--constraint", "node.hostname==h2",
                       "--update-monitor", "2s", *flags, "busybox", *command)
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)

    def test_no_shared_network(self):
        self.container("h2", "db", ["--network", "back"], "httpd", "-f", "-p", "80")
        cause = self.why_names("client", "db:80", "no-shared-network", "front", "back")
        self.assertIn("network connect", cause["Remedy"])
        self.lab.shoal("h2", "network", "connect", "front", "db")
        self.wait_until_reachable("client", "db:80")

    def test_an_unknown_name(self):
        self.why_names("client", "nobody:80", "unknown-name", "nobody")

    def test_a_service_with_no_healthy_task(self):
        self.service("sick", ["--detach", "--health-cmd", "false", "--health-start-period", "1h"],
                     "httpd", "-f", "-p", "80")
        self.why_names("client", "sick:80", "no-healthy-task", "sick")

    def test_nothing_listening(self):
        self.service("web", [], "httpd", "-f", "-p", "8080")
        self.wait_until_reachable("client", "web:8080")
        self.why_names("client", "web:80", "nothing-listening", "8080")

    def test_listening_on_loopback_only(self):
        self.service("shy", ["--publish", "8088:80"], "httpd", "-f", "-p", "127.0.0.1:80")
        for source, destination in (("client", "shy:80"), ("outside", "h1:8088")):
            eventually(lambda a=source, b=destination: self.why_names(
                a, b, "listening-on-loopback", "127.0.0.1"), "the server has started")

    def test_a_forward_drop(self):
        self.container("h2", "public", ["-p", "8081:80"], "httpd", "-f", "-p", "80")
        self.wait_until_reachable("outside", "h2:8081")
        for rule in ("policy drop", "tcp dport 80 drop"):
            with self.subTest(rule=rule), self.faults.on_host("h2", "forward", rule):
                self.why_names("outside", "h2:8081", "firewall-drops-traffic", "admin")
        with self.faults.on_host("h2", "forward", "policy drop"):
            self.doctor_names("firewall-drops-traffic", "h2", only=False)

    def test_a_dead_dns_upstream(self):
        dead = self.lab.env("h1")["ADDRESS"].rsplit(".", 1)[0] + ".253"
        self.addCleanup(self.lab.on, "h1", "sh", "-c", "echo >/etc/resolv.conf")
        self.lab.on("h1", "sh", "-c", f"echo nameserver {dead} >/etc/resolv.conf")
        eventually(lambda: self.why_names("client", "www.example:443", "dns-upstream-dead", dead),
                   "the resolver follows the file")
        self.doctor_names("dns-upstream-dead", "h1", only=False)

    def test_a_full_subnet(self):
        self.network("tiny", "--subnet", "10.77.0.0/29")
        for number in range(8):
            workload = Workload(self, "h1", f"tenant{number}")
            try:
                workload.attach("tiny")
            except AssertionError as refusal:
                self.assertIn("no free", str(refusal))
                break
        self.doctor_names("subnet-full", "tiny", only=False)

    def test_containerd_stopped(self):
        self.wait_until_healthy()
        self.addCleanup(self.wait_until_healthy)
        self.addCleanup(self.containerd.start)
        self.containerd.end()
        self.doctor_names("containerd-unreachable", only=False)


if __name__ == "__main__":
    main()
