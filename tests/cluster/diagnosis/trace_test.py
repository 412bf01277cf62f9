#!/usr/bin/env python3
"""`shoal why` reads the real rules, sockets and tables of a host, and its remedies work."""
import json
import re

import search_path  # noqa: F401
from lab import SOURCE, ClusterTest, Refused, main, wait_until
from path_faults import PathFaults
from workload import RUN_TRAFFIC, Workload

UPSTREAM = ("python3", "-B", SOURCE / "tests/cluster/programs/dns_upstream.py")
# Port 1 has only IPv6, port 2 only ::1, port 3 never accepts, and port 4 is UDP on an IPv4-mapped
# loopback address.
ODD_LISTENERS = """
import signal, socket
kept = [socket.create_server(("::", 1), family=socket.AF_INET6),
        socket.create_server(("::1", 2), family=socket.AF_INET6),
        socket.create_server(("", 3), backlog=0), socket.create_connection(("127.0.0.1", 3)),
        socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)]
kept[-1].bind(("::ffff:127.0.0.1", 4))
print("ready", flush=True)
signal.pause()
"""


class Trace(ClusterTest):
    CLEAR = True

    def why(self, source, destination, code=None, *words):
        """Waits for a report with that cause, or with none, and returns the cause."""
        def matching():
            done = self.lab.shoal("h1", "why", source, destination, "--json", check=False)
            if not done.stdout:
                raise Refused(done.stderr)
            cause = json.loads(done.stdout)["Cause"] or {}
            text = " ".join([cause["Summary"], *cause["Evidence"]]) if cause else done.stdout
            if cause.get("Code") != code or any(w.lower() not in text.lower() for w in words):
                raise Refused(done.stdout)
            return [cause]
        return wait_until(matching, f"why {source} {destination} says {code} and {words}")[0]

    def follow(self, host, cause, command=-1):
        self.lab.on(host, "sh", "-c", re.findall("`(.*?)`", cause["Remedy"])[command])

    def pair(self, *flags):
        self.network("net", *flags)
        client = Workload(self, "h1", "client").attach("net")
        server = Workload(self, "h2", "server").attach("net")
        server.serve("sink", 7)
        self.why("client", "server:7")
        return client, server

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)

    def serve_on_h2(self, *command):
        """Starts a server outside all of Shoal's networks, and returns its address."""
        process = self.lab.start("h2", *command)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return self.lab.env("h2")["ADDRESS"]

    def test_rules_inside_the_workloads(self):
        client, server = self.pair("--ipv6")
        for workload, address, command, rule in (
                (server, server.ip4(), "iptables-legacy -N APP; iptables-legacy -A INPUT -j APP; "
                 "iptables-legacy -A APP -p tcp --syn --dport 7 -j DROP", "rule 1 of chain APP"),
                (client, server.ip4(), "iptables-nft -A OUTPUT -p udp --dport 9 -j DROP; "
                 "iptables-nft -A OUTPUT -p tcp -j REJECT", "rule 2 (handle"),
                (server, f"[{server.ip6()}]", "nft 'table ip6 app { chain out { type filter hook "
                 "output priority 0; tcp sport 7 drop; }; }'", "drops replies")):
            with self.subTest(command=command):
                workload.run("sh", "-ec", command)
                cause = self.why("client", f"{address}:7", "firewall-drops-traffic", rule,
                                 f'inside "{workload.name}"')
                self.follow(workload.host, cause, 0)
                self.follow(workload.host, cause)
                self.why("client", f"{address}:7")

    def test_routes_and_neighbors_that_a_workload_added(self):
        client, server = self.pair()
        client.run("ip", "neigh", "replace", server.ip4(), "lladdr", "02:00:00:00:00:01",
                   "dev", client.ifname())
        self.follow("h1", self.why("client", "server:7", "kernel-state-wrong", "permanent"))
        self.why("client", "server:7")
        server.run("ip", "route", "add", "blackhole", client.ip4())
        self.why("client", "server:7", "no-route", "server", client.ip4())

    def test_listeners(self):
        _, server = self.pair("--ipv6")
        self.assertEqual(server.start("python3", "-c", ODD_LISTENERS).stdout.readline(), "ready\n")
        self.why("client", f"[{server.ip6()}]:1")
        self.why("client", f"{server.ip4()}:1", "nothing-listening", "only on [::]:1")
        self.why("client", f"{server.ip4()}:2", "listening-on-loopback", "[::1]:2")
        self.why("client", f"{server.ip4()}:3", "accept-queue-full")
        self.why("client", f"{server.ip4()}:4/udp", "listening-on-loopback", "127.0.0.1:4")
        cause = self.why("client", f"{server.ip4()}:5", "nothing-listening", ":7/tcp")
        self.assertNotIn("127.0.0.11", str(cause))

    def test_a_hosts_rule_against_the_underlay(self):
        self.pair()
        for host, hook in (("h2", "input"), ("h1", "output")):
            with PathFaults(self.lab).on_host(host, hook, "udp dport 4789 drop"):
                self.follow(host, self.why("client", "server:7", "port-blocked", "4789/udp",
                                           "from h1 to h2", "table inet admin"))
                self.why("client", "server:7")

    def test_the_way_out_of_a_bridge(self):
        self.bridge("local")
        Workload(self, "h1", "client").attach("local")
        outside = self.serve_on_h2(*RUN_TRAFFIC, "sink", "7007") + ":7007"
        self.why("client", outside, None, "leaves with the host's address")
        for command, undo, rule in (
                ("iptables-nft -P FORWARD DROP", "nft delete table ip filter", "drop policy"),
                ("iptables-legacy -t raw -A PREROUTING -p tcp --dport 7007 -j DROP",
                 "iptables-legacy -t raw -F", "ip raw of iptables-legacy"),
                ("nft 'table netdev nic { chain c { type filter hook ingress device eth0 "
                 "priority 0; tcp sport 7007 drop; }; }'", "nft delete table netdev nic", "nic"),
                ("nft add rule inet shoal-user forward tcp dport 7007 reject",
                 "nft flush table inet shoal-user", "shoal-user")):
            with self.subTest(command=command):
                self.lab.on("h1", "sh", "-c", command)
                try:
                    cause = self.why("client", outside, "firewall-drops-traffic", rule)
                    self.follow("h1", cause, 0 if "policy" in rule else -1)
                    self.why("client", outside)
                finally:
                    self.lab.on("h1", "sh", "-c", undo)

    def test_isolated_networks(self):
        self.bridge("apart", "-o", "com.docker.network.bridge.enable_icc=false")
        Workload(self, "h1", "one").attach("apart")
        Workload(self, "h1", "other").attach("apart").serve("sink", 7)
        self.why("one", "other:7", "icc-disabled", "apart")
        self.bridge("closed", "--internal")
        Workload(self, "h1", "inner").attach("closed")
        self.why("inner", self.lab.env("h2")["ADDRESS"], "no-route", "internal")
        self.why("inner", "www.example:80", "unknown-name", "internal")

    def test_a_workloads_own_upstream(self):
        upstream = self.serve_on_h2(*UPSTREAM)
        self.bridge("local")
        client = Workload(self, "h1", "client").attach("local", "--dns", upstream)
        client.run("ip", "address", "add", "192.0.2.7/32", "dev", "lo")
        self.why("client", "www.example", None, "192.0.2.7")
        with PathFaults(self.lab).blocked("h1", "h2", "53/udp"):
            self.why("client", "other.example", "dns-upstream-dead", upstream)
            self.why("client", "nobody", "unknown-name")
        with PathFaults(self.lab).on_host("h1", "forward", "udp dport 53 drop"):
            self.follow("h1", self.why("client", "third.example", "dns-upstream-dead", "admin"))
            self.why("client", "third.example")
        client.run("iptables-nft", "-P", "INPUT", "DROP")
        self.why("client", "www.example", "firewall-drops-traffic", "127.0.0.11", "drop policy")


if __name__ == "__main__":
    main()
