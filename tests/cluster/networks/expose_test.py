#!/usr/bin/env python3
"""`shoal network expose` lets a node's own processes into an overlay, and nothing else."""
import json
from pathlib import Path

import search_path  # noqa: F401
import advice
from containers import ContainerdTest, main, root_file_system
from lab import slow, wait_until
from workload import RUN_TRAFFIC, Workload

CLIENT = {"-4": "169.254.83.53", "-6": "fd73:686f:616c::1"}
WARNING = "expose-failed"
# Sends one datagram to DESTINATION PORT from SOURCE 9, which the sender need not have.
SEND = """
import socket, sys
destination, port, source = sys.argv[1:]
with socket.socket(socket.AF_INET6 if ":" in destination else socket.AF_INET,
                   socket.SOCK_DGRAM) as sender:
    if source:
        sender.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
        sender.bind((source, 9))
    sender.setsockopt(socket.SOL_IP, socket.IP_TTL, 255)
    if ":" in destination:
        sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, 255)
    sender.sendto(b"hello", (destination, int(port)))
"""
ECHO_AT = """
import socket, sys
echo = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
echo.bind((sys.argv[1], 7))
print("ready", flush=True)
while True:
    echo.sendto(*echo.recvfrom(100))
"""


class ExposeTest(ContainerdTest):
    """h2 exposes the network shop. Its workload db is on the manager h1."""

    def setUp(self):
        self.network("shop", "--ipv6")
        self.db = Workload(self, "h1", "db").attach("shop", "--alias", "store")
        self.db.serve("echo", 7)
        self.before = self.kernel()
        self.said = self.expose()
        self.addCleanup(self.lab.shoal, "h2", "network", "unexpose", "shop", check=False)
        self.await_db()

    def expose(self, *flags):
        return self.lab.shoal("h2", "network", "expose", *flags, "shop").stdout

    def shell(self, host, script):
        return self.lab.on(host, "sh", "-ec", script).stdout

    def listed(self):
        return self.lab.json("h2", "network", "expose", "--json") or []

    def kernel(self):
        return self.shell("h2", "ip -o link | grep -o 'shoal_x[0-9a-f]*' || true; cat /etc/hosts; "
                                "nft list tables | grep exposed || true; "
                                "ls /run/shoal/gateways 2>/dev/null || true")

    def traffic(self, *arguments, host="h2"):
        done = self.lab.on(host, *RUN_TRAFFIC, *arguments, check=False)
        return json.loads(done.stdout)["result"] if done.stdout else done.stderr

    def names(self, name):
        found = self.lab.on("h2", "getent", "-s", "files", "ahosts", name, check=False).stdout
        return {line.split()[0] for line in found.splitlines()}

    def await_manager(self):
        """Starts the daemons that are down, and waits until h2 has a session."""
        for host in ("h1", "h2"):
            if not self.lab.env(host).get("PID"):
                self.lab("start", host)
        wait_until(lambda: any(each["Connected"] for each in
                               self.lab.json("h2", "status", "--json")["Managers"]),
                   "h2 has a session")

    def await_db(self):
        wait_until(lambda: self.db.ip4() in self.names("db.shop.shoal"), "db has its name")
        for address in (self.db.ip4(), self.db.ip6()):
            wait_until(lambda: self.traffic("probe", address, 7, 1) == "open", f"{address} answers")


class Exposed(ExposeTest):
    def test_tcp_udp_and_ping_by_name_until_unexpose(self):
        for words in ("Every local user", '"host"', "container:host-h2"):
            self.assertIn(words, self.said)
        self.assertEqual(self.expose(), self.said)
        self.assertIn(self.db.ip4(), self.names("store.shop.shoal"))
        for address in (self.db.ip4(), self.db.ip6()):
            self.assertEqual(self.traffic("say", address, 7, "udp"), "ok")
            self.assertEqual(self.traffic("ping", address, 1280), "ok")
        (row,) = self.listed()
        self.assertEqual((row["Network"], row["Endpoint"], row["Error"]), ("shop", "host-h2", ""))
        gateway = row["Addresses"].split("/")[0]
        self.assertEqual(self.shell("h2", f"dig +short @{gateway} db.shop.shoal").split(),
                         [self.db.ip4()])
        self.assertRegex(Path(self.lab.env("h2")["LOG"]).read_text(),
                         r"call=ExposeNetwork object=shop result=ok user=root")
        self.assertNotIn("route-overlap", advice.warnings(self.lab, "h2"))
        self.db.detach("shop")
        wait_until(lambda: not self.names("db.shop.shoal"), "the name goes")
        refusal = self.lab.shoal("h1", "network", "rm", "shop", check=False).stderr
        self.assertIn("host-h2 (node h2): run `shoal network unexpose shop` there", refusal)
        self.lab.shoal("h2", "network", "unexpose", "shop")
        self.assertEqual((self.listed(), self.kernel()), ([], self.before))
        self.assertEqual(self.lab.endpoint_names("h1", "shop"), [])

    def test_a_policy_names_the_node_and_a_service_answers_at_its_virtual_ip(self):
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h1", "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "service", "create", "--name", "web", "--network", "shop",
                       "--constraint", "node.hostname==h1", "--stop-grace-period", "0s",
                       "--label", "shoal.allow.in=container:host-h2:80", "box", "httpd", "-f")
        self.addCleanup(wait_until, lambda: not any(
            name.startswith("web") for name in self.lab.endpoint_names("h1", "shop")), "web ends")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web")
        wait_until(lambda: self.traffic("probe", "web.shop.shoal", 80, 1) == "open"
                   if self.names("web.shop.shoal") else False, "the policy allows host-h2")
        self.lab.shoal("h2", "network", "unexpose", "shop")
        self.expose("--name", "other")
        self.await_db()
        (address,) = wait_until(
            lambda: {each for each in self.names("web.shop.shoal") if "." in each}, "web's name")
        self.assertEqual(self.traffic("probe", address, 80, 1), "lost")

    def test_bad_requests_are_refused_and_leave_nothing(self):
        exposed = self.kernel()
        self.network("taken", "--subnet", "10.77.0.0/24")
        self.network("closed", "--attachable=false")
        self.shell("h2", "ip route add 10.77.0.128/25 dev eth0 table 52")
        self.addCleanup(self.shell, "h2", "ip route flush table 52")
        for arguments, words in ((("expose", "taken"), "overlaps 10.77.0.128/25"),
                                 (("expose", "taken"), "interface eth0"),
                                 (("expose", "closed"), "attachable"),
                                 (("expose", "bridge"), "expected an attachable overlay"),
                                 (("expose", "missing"), "missing"),
                                 (("expose", "--name", "new", "shop"), "exposed as host-h2"),
                                 (("unexpose", "taken"), "is not exposed")):
            done = self.lab.shoal("h2", "network", *arguments, check=False)
            self.assertNotEqual(done.returncode, 0, arguments)
            self.assertIn(words, done.stderr)
        self.assertEqual(self.kernel(), exposed)

    def test_a_restart_and_a_reboot_need_no_manager(self):
        before = self.listed()
        self.lab("stop", "--daemon-only", "h1")
        self.addCleanup(self.await_manager)
        self.lab("stop", "--daemon-only", "h2")
        self.await_db()
        self.lab("start", "h2")
        self.await_db()
        wait_until(lambda: self.listed() == before, "the lease is the same")
        # No daemon on h1 can tell the rebooted node about db, so only the gateway is checked.
        self.lab("kill", "h2")
        self.lab("reset", "h2")
        self.lab("start", "h2")
        gateway = before[0]["Addresses"].split("/")[0]
        wait_until(lambda: gateway in self.names("host-h2.shop.shoal")
                   and self.traffic("ping", gateway, 100) == "ok", "the gateway is back")
        self.await_manager()
        self.await_db()
        wait_until(lambda: self.listed() == before, "the lease is the same")


class ClosedWays(ExposeTest):
    """h1 stands for the LAN. h2 is a router that masquerades, with no source check."""

    def setUp(self):
        super().setUp()
        self.db.run("nft", "add table inet seen; add counter inet seen datagrams; add chain inet "
                    "seen input { type filter hook input priority 0; }; add rule inet seen input "
                    "udp dport 9 counter name datagrams")
        self.shell("h2", "sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 "
                         "net.ipv4.conf.all.accept_local=1 net.ipv4.conf.all.rp_filter=0 "
                         "net.ipv4.conf.eth0.rp_filter=0")
        there = self.lab.env("h2")
        self.families = (("-4", self.db.ip4(), there["ADDRESS"]),
                         ("-6", self.db.ip6(), there["ADDRESS6"]))

    def send(self, host, destination, port=9, source=""):
        self.lab.on(host, "python3", "-c", SEND, destination, port, source)

    def route(self, family, destination, router):
        self.shell("h1", f"ip {family} route add {destination} via {router}")
        self.addCleanup(self.shell, "h1", f"ip {family} route del {destination}")

    def assert_nothing_arrived(self):
        """A datagram of the node itself follows the others, and must be the only one."""
        def count():
            listed = self.db.run("nft", "-j", "list", "counter", "inet", "seen", "datagrams")
            return json.loads(listed.stdout)["nftables"][-1]["counter"]["packets"]
        self.send("h2", self.db.ip4())
        self.assertEqual(self.traffic("say", self.db.ip6(), 7, "udp"), "ok")
        self.assertEqual(wait_until(count, "the node's own datagram arrives"), 1)
        self.db.run("nft", "reset", "counter", "inet", "seen", "datagrams")

    def test_the_lan_and_other_containers_gain_no_way_in(self):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "--ipv6", "local")
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", "local")
        neighbor = Workload(self, "h2", "neighbor").attach("local")
        for family, target, router in self.families:
            self.route(family, target, router)

        def try_all():
            for family, target, _ in self.families:
                self.send("h1", target)
                self.send("h1", target, source=CLIENT[family])
                neighbor.run("python3", "-c", SEND, target, 9, "")
            self.assert_nothing_arrived()
        try_all()
        # The gateway alone must refuse them when another program has flushed the host's rules.
        self.lab("stop", "--daemon-only", "h2")
        self.addCleanup(self.await_manager)
        self.shell("h2", "nft flush ruleset")
        try_all()
        self.shell("h2", "nft 'add table inet router; add chain inet router out { type nat hook "
                         "postrouting priority 100; }; add rule inet router out udp dport 9 "
                         "masquerade'")
        self.addCleanup(self.shell, "h2", "nft delete table inet router")
        try_all()

    def test_the_lan_cannot_make_the_node_answer_into_the_overlay(self):
        for family, target, router in self.families:
            echo = self.lab.start("h2", "python3", "-c", ECHO_AT, CLIENT[family])
            self.addCleanup(echo.communicate)
            self.addCleanup(echo.kill)
            self.assertEqual(echo.stdout.readline(), "ready\n")
            self.route(family, CLIENT[family], router)
            self.send("h1", CLIENT[family], 7, source=target)
        self.assert_nothing_arrived()

    def test_the_overlay_gains_no_way_out(self):
        gateways = [each.split("/")[0] for each in self.listed()[0]["Addresses"].split(", ")]
        for family, _, own in self.families:
            (gateway,) = [each for each in gateways if (":" in each) == (family == "-6")]
            self.db.wait_to_reach(gateway)
            for destination in (CLIENT[family], own):
                self.db.run("ip", family, "route", "add", destination, "via", gateway)
                self.assertFalse(self.db.reaches(destination), destination)
        self.assertNotIn("gw0", self.shell("h2", "nsenter --net=$(ls /run/shoal/gateways/*) ip a"))


@slow
class Changes(ExposeTest):
    def test_a_new_subnet_is_routed_and_a_deleted_link_returns(self):
        self.lab.shoal("h1", "network", "update", "--subnet-add", "10.78.0.0/24", "shop")
        late = Workload(self, "h1", "late").attach("shop", "--ip", "10.78.0.9")
        wait_until(lambda: "10.78.0.0/24" in self.listed()[0]["Subnets"]
                   and self.traffic("probe", late.ip4(), 9, 1) == "refused", "the subnet answers")
        self.shell("h2", f"ip link del {self.kernel().split()[0]}; "
                         "nft delete table inet shoal-exposed")
        wait_until(lambda: "shoal-exposed" in self.kernel(), "the table returns")
        self.await_db()

    def test_a_later_route_of_the_host_comes_first(self):
        self.shell("h2", f"ip route add {self.db.ip4()} dev eth0")
        found = wait_until(lambda: advice.warnings(self.lab, "h2").get(WARNING), "a warning")
        self.assertIn("interface eth0", found["Cause"])
        self.assertFalse(self.names("db.shop.shoal"))
        self.shell("h2", f"ip route del {self.db.ip4()}")
        self.await_db()
        wait_until(lambda: WARNING not in advice.warnings(self.lab, "h2"), "the warning clears")

    def test_the_remedy_for_a_routing_rule_works(self):
        self.lab.shoal("h2", "network", "unexpose", "shop")
        self.shell("h2", "ip route add default dev eth0 table 52; "
                         "ip rule add priority 5270 to 10.0.0.0/8 lookup 52")
        self.addCleanup(self.shell, "h2", "ip rule del priority 5270; ip route flush table 52")
        refusal = self.lab.shoal("h2", "network", "expose", "shop", check=False).stderr
        remedy = refusal.split("`")[1]
        self.shell("h2", remedy)
        self.addCleanup(self.shell, "h2", remedy.replace(" add ", " del "))
        self.expose()
        self.await_db()

    def test_a_disconnect_ends_it(self):
        for host, flags in (("h2", ()), ("h1", ("--force",))):
            self.expose()
            self.lab.shoal(host, "network", "disconnect", *flags, "shop", "host-h2")
            wait_until(lambda: not self.listed(), "it is no longer exposed")
            self.assertEqual(self.kernel(), self.before)

    def test_leaving_the_cluster_ends_it(self):
        node = self.lab.shoal("h1", "node", "inspect", "-f", "{{.ID}}", "h2").stdout.strip()
        self.lab.shoal("h2", "leave")
        self.assertEqual((self.listed(), self.kernel()), ([], self.before))
        self.lab.shoal("h1", "node", "rm", "--force", node)
        token = self.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, self.lab.env("h1")["ADDRESS"])
        self.assertEqual(self.listed(), [])


if __name__ == "__main__":
    main()
