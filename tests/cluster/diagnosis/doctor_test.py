#!/usr/bin/env python3
"""`shoal doctor` in a cluster: what its probes prove, and what they must not claim.

diagnosis_test.py plants the plain faults, and doctor_host_test.py tests a single host.
"""
import json
import re

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import CLEAR_CLUSTER, Refused, slow, wait_until
from path_faults import PathFaults

BAD_PACKETS = "gossip_dropped_(too|not_ours)|encrypted_dropped|refused"


class Doctor:
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.faults = PathFaults(cls.lab)

    def report(self, host="h1"):
        done = self.lab.shoal(host, "doctor", "--json", check=False)
        report = json.loads(done.stdout)
        self.assertEqual(done.returncode, 0 if report["Healthy"] else 1, done.stderr)
        return report

    def expect(self, *wanted, host="h1", complete=True):
        """Waits for a complete report with exactly these problems, each a code and some words.

        On a busy machine, a node may answer too late for one run.
        """
        def found():
            findings = self.report(host)["Findings"]
            problems = [each for each in findings if each["Severity"] != "note"]
            late = complete and any("could not run" in each["Summary"] for each in findings)
            if late or len(problems) != len(wanted) or not all(
                    each["Code"] == code and words in each["Summary"]
                    for each, (code, words) in zip(problems, wanted)):
                raise Refused(findings)
            return [problems]
        return wait_until(found, f"doctor on {host} finds {wanted}")[0]

    def shell(self, host, script):
        return self.lab.on(host, "sh", "-ec", script).stdout


class Cluster(Doctor, ContainerdTest):
    HOSTS = 3

    def setUp(self):
        self.expect()

    def test_a_healthy_cluster_gets_a_checklist_and_no_trace_of_the_probes(self):
        self.network("safe")
        self.network("open", "--opt", "encrypted=false")
        self.lab.on("h2", "ip", "netns", "add", "inside")
        self.addCleanup(self.lab.on, "h2", "ip", "netns", "del", "inside")
        self.lab.shoal("h2", "attach", "safe", "--netns", "/run/netns/inside", "--name", "inside")
        self.addCleanup(self.lab.shoal, "h2", "detach", "safe", "inside")

        def traces():
            return [({name: count for name, count
                      in self.lab.json(host, "status", "--json")["Counters"].items()
                      if re.search(BAD_PACKETS, name)},
                     re.findall(".*(?:warn|error|handshake).*", self.lab.log(host, 1000), re.I))
                    for host in self.hosts]
        wait_until(lambda: "encrypted_dropped_in_clear_total" in traces()[1][0],
                   "h2's next full pass copies the tunnel's counters")
        before = traces()
        text = self.lab.shoal("h1", "doctor").stdout
        self.assertRegex(text, r"ok +ports +2377/tcp, 7946/tcp, 7946/udp, 4789/udp and 7947/udp")
        self.assertRegex(text, r"ok +mtu +1500 bytes pass")
        self.assertTrue(text.endswith("No problems found.\n"), text)
        self.assertEqual(traces(), before)
        wait_until(lambda: ":0011 " not in self.shell("h2", "cat /proc/net/raw /proc/net/raw6"),
                   "the raw UDP sockets are closed")

    def test_the_remedy_for_a_senders_firewall_works(self):
        target = self.lab.env("h3")["ADDRESS"]
        with self.faults.on_host("h2", "output", f"ip daddr {target} udp dport 7947 drop"):
            found, = self.expect(("port-blocked", "7947/udp is blocked from h2 to h3"))
            self.assertIn("table inet admin", " ".join(found["Evidence"]))
            for command in re.findall("`(nft .*?)`", found["Remedy"]):
                self.shell("h2", command)
            self.expect()

    def test_a_black_hole_in_one_direction_has_its_exact_size(self):
        with self.faults.in_fabric("h3", "h2", "meta l4proto udp meta length > 1333 drop"):
            found, = self.expect(("mtu-black-hole", "from h3 to h2"))
            self.assertIn("larger than 1333 bytes", found["Summary"])

    def test_a_black_hole_on_the_way_to_the_leader_does_not_stall_the_session(self):
        with self.faults.black_hole("h1", "h2", mtu=576):
            for _ in range(2):
                found, = self.expect(("mtu-black-hole", "larger than 576 bytes"), complete=False)
                self.assertEqual(found["Nodes"], ["h1", "h2"])

    def test_a_stopped_node_gets_one_finding(self):
        self.addCleanup(self.lab, "start", "h3")
        self.lab("kill", "h3")
        for host in ("h1", "h2"):
            self.expect(("node-down", "h3"), host=host)
        findings = self.report("h3")["Findings"]
        self.assertEqual([each["Code"] for each in findings], ["daemon-unreachable"])
        self.assertNotIn("systemctl", str(findings[0]["Evidence"]), "only the remedy says that")

    def test_a_worker_checks_its_own_connections(self):
        with self.faults.blocked("h2", "h3", "7946/tcp"):
            self.expect(("port-blocked", "7946/tcp is blocked from h2 to h3"), host="h2")

    def test_tasks_that_fail_or_find_no_node(self):
        root_file_system(self.files / "busybox.tar")
        self.lab.shoal("h1", "import", self.files / "busybox.tar", "busybox")
        for name, node in (("crash", "h1"), ("homeless", "none")):
            self.lab.shoal("h1", "service", "create", "--detach", "--name", name, "--constraint",
                           f"node.hostname=={node}", "--restart-condition", "none",
                           "--no-resolve-image", "busybox", "sh", "-c", "exit 7")
            self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)
        failing, pending = self.expect(("task-failing", "crash"),
                                       ("task-unschedulable", "homeless"))
        self.assertIn("7", failing["Evidence"][0])
        self.assertIn("node.hostname==none", pending["Evidence"][0])


@slow
class RoutedUnderlay(Doctor, ContainerdTest):
    """h2 is behind h3, which translates its IPv4 address, and routes IPv6 with a smaller MTU."""
    HOSTS = 3
    JOIN = False

    def test_nat_ipv6_other_ports_and_a_narrow_path_that_announces_itself(self):
        h1, h2, h3 = (self.lab.env(host) for host in self.hosts)
        public = h2["ADDRESS"]
        self.shell("h2", """
            ip -4 address flush dev eth0; ip -6 address flush dev eth0 scope global
            ip address add 172.31.5.2/24 dev eth0; ip route add default via 172.31.5.1
            ip address add fd99::2/64 dev eth0 nodad; ip -6 route replace default via fd99::1""")
        self.shell("h3", f"""
            ip address add 172.31.5.1/24 dev eth0; ip address add {public}/32 dev eth0
            ip address add fd99::1/64 dev eth0 nodad
            ip route add fd99::2 dev eth0 mtu lock 1400
            sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
            sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
            nft 'table inet provider {{
              chain in {{ type nat hook prerouting priority -100
                ip daddr {public} dnat ip to 172.31.5.2; }}
              chain out {{ type nat hook postrouting priority 100
                ip saddr 172.31.5.2 snat ip to {public}; }}
              chain own {{ type filter hook output priority 0; icmpv6 type nd-redirect drop; }}
            }}'""")
        self.shell("h1", f"ip neighbor flush dev eth0; ip route add fd99::/64 via {h3['ADDRESS6']}")
        self.lab.shoal("h1", "init", CLEAR_CLUSTER, "--advertise-addr", h1["ADDRESS"] + ":2400",
                       "--data-path-addr", h1["ADDRESS6"], "--data-path-port", "4800")
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, "--advertise-addr", public,
                       "--data-path-addr", "fd99::2", h1["ADDRESS"] + ":2400")
        self.expect()
        checks = {each["Name"]: each["Detail"] for each in self.report()["Checks"]}
        self.assertRegex(checks["ports"], "2400/tcp.*4800/udp")
        self.assertIn("1400 to 1500 bytes", checks["mtu"])
        with self.faults.on_host("h3", "forward", "udp dport 4800 ip6 daddr "
                                 "fd99::2 drop; ip daddr 172.31.5.2 tcp dport 7946 reject"):
            found, = self.expect(("port-blocked", "7946/tcp and 4800/udp are blocked from h1"))
            self.assertIn("[fd99::2]:4800", " ".join(found["Evidence"]))


if __name__ == "__main__":
    main()
