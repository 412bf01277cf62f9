#!/usr/bin/env python3
"""`shoal doctor` on a single host: before a join, and on a node that has lost its managers."""
import json
import os
import re
import signal

import search_path  # noqa: F401
from clocks import Clocks
from containers import ContainerdTest, main
from lab import CLEAR_CLUSTER, SOURCE, Refused, wait_until
from path_faults import PathFaults
from workload import Workload

HOLD_PORTS = """
import signal, socket
tcp = socket.create_server(("", 2377))
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 4789))
print("ready", flush=True)
signal.pause()
"""


class Hosts(ContainerdTest):
    """h1 is a manager, h2 stays outside the cluster, and h3 joins in one test."""
    HOSTS = 3
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.faults = PathFaults(cls.lab)
        cls.manager = cls.lab.env("h1")["ADDRESS"]
        cls.manager6 = cls.lab.env("h1")["ADDRESS6"]
        cls.unused = cls.manager.rsplit(".", 1)[0] + ".253"
        cls.lab.shoal("h1", "init", CLEAR_CLUSTER, "--advertise-addr", cls.manager)

    def findings(self, *managers, host="h2"):
        done = self.lab.shoal(host, "doctor", "--json", *managers, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        return json.loads(done.stdout)["Findings"]

    def problems(self, *managers, host="h2"):
        return [each for each in self.findings(*managers, host=host) if each["Severity"] != "note"]

    def expect(self, code, *words, managers=(), host="h2", only=True):
        """Waits for the problem, because an earlier test's health warning takes time to clear."""
        def found():
            problems = self.problems(*managers, host=host)
            matching = [each for each in problems if each["Code"] == code and all(
                word in " ".join([each["Summary"], *each["Evidence"]]) for word in words)]
            if not matching or (only and len(problems) > 1):
                raise Refused(problems)
            return matching[0]
        return wait_until(found, f"doctor names {code} with {words}")

    def expect_healthy(self, *managers):
        def healthy():
            if problems := self.problems(*managers):
                raise Refused(problems)
            return True
        wait_until(healthy, "doctor finds no problem")

    def follow(self, finding):
        self.lab.on("h2", "sh", "-c", re.search("`(.*?)`", finding["Remedy"])[1])

    def background(self, host, *command):
        process = self.lab.start(host, *command)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def test_a_healthy_host_and_the_limits_of_its_probes(self):
        self.expect_healthy(self.manager, f"{self.manager}:2377")
        note = next(each for each in self.findings(self.manager)
                    if each["Code"] == "check-incomplete")
        self.assertIn("7947/udp", note["Summary"])
        self.assertNotIn("4789/udp", note["Summary"])

    def test_bad_manager_arguments_are_refused(self):
        for arguments in (["a b"], [f"{self.manager}:70000"], [""], [self.manager] * 8):
            done = self.lab.shoal("h2", "doctor", *arguments, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("manager address", done.stderr)

    def test_addresses_that_are_no_manager(self):
        for address, words in ((self.lab.env("h2")["ADDRESS"], "refuses"),
                               (f"{self.manager}:7946", "not a Shoal manager"),
                               ("192.0.2.1", "no route"), (self.unused, "no route"),
                               ("nobody.invalid", "cannot resolve")):
            with self.subTest(address):
                self.expect("manager-unreachable", words, managers=[address])

    def test_blocked_ports_of_a_manager(self):
        with self.faults.blocked("h2", "h1", "2377/tcp"):
            self.expect("port-blocked", "2377/tcp", "from h2", "timed out", managers=[self.manager])
        for rule, address, words in (
                ("tcp dport 2377 reject", self.manager, ("2377/tcp", "port unreachable")),
                ("tcp dport 2377 reject with icmpx admin-prohibited", self.manager6,
                 ("2377/tcp", "prohibited")),
                ("tcp dport 7946 reject with icmpx admin-prohibited", self.manager,
                 ("7946/tcp", "prohibited")),
                ("udp dport 7947 reject with icmpx admin-prohibited", self.manager, ("7947/udp",))):
            with self.subTest(rule), self.faults.on_host("h1", "input", rule):
                self.expect("port-blocked", *words, managers=[address])
        with self.faults.on_host("h2", "output", "udp dport 7947 drop"):
            self.expect("port-blocked", "7947/udp", "admin", managers=[self.manager])

    def test_an_mtu_black_hole_toward_a_manager(self):
        with self.faults.black_hole("h2", "h1", 1400):
            self.expect("mtu-black-hole", "larger than 1400 ", managers=[self.manager])

    def test_clock_skew_against_a_manager(self):
        environment = dict(self.lab.environment)
        clocks = Clocks(self.lab, self.hosts)
        self.addClassCleanup(clocks.close)
        self.lab("restart", "h2")
        self.lab.environment = environment
        self.addCleanup(clocks.set, 0)
        clocks.set(-90, "h2")
        self.expect("clock-skew", "h2 is 90 s behind", managers=[self.manager])

    def test_the_remedy_for_a_firewall_works(self):
        with self.faults.on_host("h2", "input", "udp dport 7947 drop"):
            self.expect("firewall-drops-traffic", "would drop 7947/udp from", "admin")
        with self.faults.on_host("h2", "input", "policy drop; ct state established accept"):
            self.follow(self.expect("firewall-drops-traffic", "2377/tcp", "7946/tcp", "7946/udp",
                                    "7947/udp"))
            self.expect_healthy(self.manager)
        with self.faults.on_host("h2", "forward", "policy drop"):
            self.follow(self.expect("firewall-drops-traffic", "forwarded"))
            self.expect_healthy()

    def test_ports_that_another_program_holds(self):
        holder = self.background("h2", "python3", "-c", HOLD_PORTS)
        self.expect("port-in-use", f"python3 (pid {holder.pid})", "2377/tcp and 4789/udp")

    def test_a_route_into_a_network_and_an_interface_that_does_not_forward(self):
        self.lab.shoal("h2", "network", "create", "--subnet", "172.30.5.0/24", "shop")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "shop")
        Workload(self, "h2", "till").attach("shop")
        self.expect_healthy()
        route = ("172.30.5.128/25", "via", self.manager)
        self.lab.on("h2", "ip", "route", "add", *route)
        self.expect("route-overlap", "shop", "172.30.5.128/25")
        self.lab.on("h2", "ip", "route", "replace", "default", "via", self.manager)
        self.addCleanup(self.lab.on, "h2", "ip", "route", "del", "default")
        self.lab.on("h2", "ip", "route", "del", *route)
        self.lab.on("h2", "sysctl", "-w", "net.ipv4.conf.eth0.forwarding=0")
        self.follow(self.expect("forwarding-disabled", "eth0"))
        self.expect_healthy()

    def test_dns_upstreams(self):
        def configure(*servers):
            lines = "".join(f"nameserver {server}\n" for server in servers)
            self.lab.on("h2", "sh", "-c", 'printf %s "$0" >/etc/resolv.conf', lines)
        self.addCleanup(configure)
        self.background("h1", "python3", "-B", SOURCE / "tests/cluster/programs/dns_upstream.py")
        configure(self.manager, self.manager6)
        self.expect_healthy()
        configure(self.manager, self.unused)
        self.assertEqual(self.expect("dns-upstream-dead", self.unused)["Severity"], "warning")
        configure("127.0.0.53")
        self.assertEqual(self.expect("dns-upstream-dead", "127.0.0.53")["Severity"], "error")
        configure("192.0.2.53")
        self.assertEqual([(each["Code"], each["Severity"]) for each in self.findings()],
                         [("dns-upstream-dead", "note")])

    def test_containerd_that_hangs_or_has_stopped(self):
        pid = self.containerd.process.pid
        os.kill(pid, signal.SIGSTOP)
        try:
            self.expect("containerd-unreachable", "does not answer")
        finally:
            os.kill(pid, signal.SIGCONT)
        self.addCleanup(self.containerd.start)
        self.containerd.end()
        self.expect("containerd-unreachable", "not running")

    def test_a_full_disk(self):
        directory = self.lab.env("h2")["STATE_DIR"].removesuffix("state") + "containers"
        self.lab.on("h2", "mount", "--mkdir", "-t", "tmpfs", "-o", "size=1m", "small", directory)
        self.addCleanup(self.lab.on, "h2", "umount", directory)
        self.expect("disk-full", "run out of space", directory)

    def test_a_node_without_a_session_tests_its_managers(self):
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h3", "join", "--token", token, self.manager)
        with self.faults.blocked("h3", "h1", "2377/tcp"):
            self.lab("restart", "h3")
            found = self.expect("port-blocked", "2377/tcp", "from h3 to h1", host="h3", only=False)
        self.assertEqual(found["Nodes"], ["h3", "h1"])


if __name__ == "__main__":
    main()
