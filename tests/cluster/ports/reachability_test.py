#!/usr/bin/env python3
"""Every kind of client reaches every kind of published port, on every kind of host.

The matrix is CLIENTS by WAYS by h1's addresses, over TCP and UDP and in both families. It runs for
each combination of FEATURES on h1. CI runs one combination.
"""
import itertools
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
from advice import warnings
from containers import main
from lab import SOURCE, slow, wait_until
from published import WHO_ASKS, PublishedTest, both_protocols, failures

STRAYS = ("python3", "-SB", SOURCE / "tests/cluster/programs/stray_segments.py")
# Each way publishes who_asks.py on its port, and stray_segments.py on that port plus 100.
WAYS = {"bridge": 8001, "bridge-without-icc": 8002, "overlay": 8003, "one-address": 8004,
        "host-mode": 8005, "mesh-here": 8006, "mesh-there": 8007}
# These are the clients, in addition to the container or task behind each of WAYS.
CLIENTS = ("outside", "h1", "h2", "bridge-client", "bridge-without-icc-client", "overlay-client")
FEATURES = ("br_netfilter", "second address", "second uplink", "uplink in a bridge", "FORWARD drop")
DROPS = "firewall-drops-traffic"


def mappings(way, pattern="{}:{}"):
    return (*both_protocols(pattern.format(WAYS[way], 80)),
            "-p", pattern.format(WAYS[way] + 100, 81))


class Reachability(PublishedTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        h1 = cls.lab.env("h1")
        cls.first = (h1["ADDRESS"], h1["ADDRESS6"])
        cls.there = (cls.addresses["h2"], cls.lab.env("h2")["ADDRESS6"])
        cls.outside("ip", "address", "add", cls.numbered(250)[1] + "/64", "dev", "fabric", "nodad")
        # The kernel itself drops asymmetric traffic if this filter is strict.
        cls.sh("sysctl -qw net.ipv4.conf.all.rp_filter=2")
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "overlay")
        for name, icc in (("local", "true"), ("apart", "false")):
            cls.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "-o",
                          f"com.docker.network.bridge.enable_icc={icc}", name)
        services = {"host-mode": ("h1", "mode=host,published={},target={}"),
                    "mesh-here": ("h1", "{}:{}"), "mesh-there": ("h2", "{}:{}")}
        with ThreadPoolExecutor() as pool:
            tasks = {way: (host, pool.submit(cls.idle_service, way, host, "--network", "overlay",
                                             *mappings(way, pattern)))
                     for way, (host, pattern) in services.items()}
            cls.places = {"h1": ("h1", ()), "h2": ("h2", ())}
            for way, network in (("bridge", "local"), ("bridge-without-icc", "apart"),
                                 ("overlay", "overlay")):
                cls.container(way, network, *mappings(way))
                cls.container(f"{way}-client", network)
            cls.container("one-address", "bridge",
                          *mappings("one-address", cls.first[0] + ":{}:{}"))
        cls.places.update({way: (host, task.result()) for way, (host, task) in tasks.items()})
        for way in WAYS:
            cls.addClassCleanup(cls.serve(*cls.places[way], 80))
        # h1 also reaches itself on loopback, and its containers reach it at their default gateways.
        cls.near = {"h1": ["127.0.0.1"]}
        for client, (host, inside) in cls.places.items():
            if host == "h1" and inside:
                routes = cls.lab.on(host, *inside, "sh", "-c", "ip -4 route; ip -6 route").stdout
                cls.near[client] = re.findall(r"default via (\S+)", routes)
                assert cls.near[client], routes

    @classmethod
    def container(cls, name, network, *flags):
        cls.lab.shoal("h1", "run", "-d", "--name", name, "--network", network, "--entrypoint",
                      "sleep", *flags, "shop", "3000")
        cls.places[name] = ("h1", cls.inside("h1", name))

    @classmethod
    def numbered(cls, number):
        """Returns an address of each family in the subnets of the lab."""
        return (f"{cls.first[0].rpartition('.')[0]}.{number}",
                f"{cls.first[1].rpartition(':')[0]}:{number}")

    @classmethod
    def sh(cls, script, host="h1"):
        return cls.lab.on(host, "sh", "-ec", script).stdout

    def change(self, script, undo, host="h1"):
        self.addCleanup(self.sh, undo, host)
        self.sh(script, host)

    def at(self, client, *command):
        if client == "outside":
            return json.loads(self.outside(*command).stdout)
        host, inside = self.places[client]
        return json.loads(self.lab.on(host, *inside, *command).stdout)

    def set_br_netfilter(self, on):
        if not os.path.exists("/proc/sys/net/bridge"):
            if on:
                self.skipTest("the kernel module br_netfilter is not loaded")
            return
        self.sh(f"sysctl -qw net.bridge.bridge-nf-call-iptables={on:d} "
                f"net.bridge.bridge-nf-call-ip6tables={on:d}")

    def set_up_host(self, features):
        """Gives h1 the features until the cleanups run, and returns its addresses."""
        def add(addresses, link, flags=""):
            return (f"ip address add {addresses[0]}/24 dev {link} {flags}\n"
                    f"ip address add {addresses[1]}/64 dev {link} nodad {flags}\n")

        def bridge(name, port):
            mac = json.loads(self.sh(f"ip -j link show {port}"))[0]["address"]
            return (f"ip link add {name} address {mac} up type bridge mcast_snooping 0\n"
                    f"ip link set {port} master {name}\n")

        # Any interface of h1 answers ARP, so the neighbors forget h1 after those interfaces go.
        self.addCleanup(self.sh, "ip neigh flush dev eth0 nud all", "h2")
        self.addCleanup(self.outside, "ip", "neigh", "flush", "dev", "fabric")
        self.set_br_netfilter("br_netfilter" in features)
        addresses, uplink, bridged = list(self.first), "eth0", "uplink in a bridge" in features
        if bridged:
            uplink = "vmbr0"
            self.change(bridge(uplink, "eth0") + add(self.first, uplink) +
                        "ip address flush dev eth0 scope global",
                        add(self.first, "eth0") + f"ip link del {uplink}")
        if "second address" in features:
            second = self.numbered(101)
            addresses += second
            self.change(add(second, uplink), f"ip address del {second[0]}/24 dev {uplink}\n"
                                             f"ip address del {second[1]}/64 dev {uplink}")
        if "second uplink" in features:
            # It is on the same segment, and h2 sends everything to it. Replies leave by the first.
            mac, second = "02:53:00:00:00:02", self.numbered(102)
            addresses += second
            self.outside("ip", "link", "add", "second", "up", "master", "fabric", "type", "veth",
                         "peer", "name", "eth1", "address", mac,
                         "netns", self.lab.env("h1")["NETNS"])
            self.change("ip link set eth1 up", "ip link del eth1")
            if bridged:
                self.change(bridge("vmbr1", "eth1"), "ip link del vmbr1")
            self.sh(add(second, "vmbr1" if bridged else "eth1", "noprefixroute"))
            self.sh(f"ip neigh replace {self.first[0]} lladdr {mac} dev eth0", "h2")
        if "FORWARD drop" in features:
            self.drop_forwarded_packets()
        return addresses

    def drop_forwarded_packets(self):
        """Sets the policy, and follows the remedies that Shoal prints for it."""
        self.addCleanup(wait_until, lambda: DROPS not in warnings(self.lab, "h1"), "no warning")
        for program, family in (("iptables", "ip"), ("ip6tables", "ip6")):
            self.change(f"{program} -P FORWARD DROP", f"nft delete table {family} filter")
            found = wait_until(lambda: warnings(self.lab, "h1").get(DROPS), "h1 warns")
            self.sh(re.search("`(.*?)`", found["Remedy"])[1])
            wait_until(lambda: DROPS not in warnings(self.lab, "h1"), "the remedy works")

    def targets(self, client, addresses, offset=0):
        """Returns what the client must reach, as ADDRESS:PORT."""
        pairs = [(address, way) for address in addresses + self.near.get(client, []) for way in WAYS
                 if way != "one-address" or address == self.first[0]]
        pairs += itertools.product(self.there, ("mesh-here", "mesh-there"))
        # The default bridge has no IPv6.
        return [f"{address}:{WAYS[way] + offset}" for address, way in pairs
                if client != "one-address" or ":" not in address]

    def assert_matrix(self, *features):
        addresses = self.set_up_host(features)
        left = {client: self.targets(client, addresses) for client in (*CLIENTS, *WAYS)}

        def ask(client):
            lost = failures(self.at(client, *WHO_ASKS, "ask", "", *left[client]))
            left[client] = sorted({target.partition("/")[0] for target in lost})
            if not lost:
                del left[client]

        def all_answered():
            with ThreadPoolExecutor(4) as pool:
                list(pool.map(ask, list(left)))
            return not left

        try:
            wait_until(all_answered, "all ports answer")
        except AssertionError:
            self.fail(f"with {features}, these clients get no answer: {left}")

    def test_a_host_with_br_netfilter_and_two_bridged_uplinks(self):
        self.assert_matrix(*FEATURES[:-1])

    @slow
    def test_every_kind_of_host(self):
        for size in range(len(FEATURES) + 1):
            for features in itertools.combinations(FEATURES, size):
                with self.subTest(features=features):
                    try:
                        self.assert_matrix(*features)
                    finally:
                        self.doCleanups()

    def test_a_published_port_does_not_end_the_isolation_of_its_container(self):
        def addresses(name, link):
            (shown,) = self.at(name, "ip", "-j", "address", "show", link, "scope", "global")
            return [each["local"] for each in shown["addr_info"] if each]

        gateway, apart = ("gw0", "overlay"), ("eth0", "bridge-without-icc")
        asks = [(client, [f"{address}:80" for address in addresses(server, link)])
                for client, (link, server) in (("overlay-client", gateway), ("host-mode", gateway),
                                               ("bridge-without-icc-client", apart))]
        self.assertEqual([len(places) for _, places in asks], [2, 2, 2])
        # br_netfilter would hide a gap, because it passes frames through the host's forward chain.
        self.set_br_netfilter(False)
        with ThreadPoolExecutor() as pool:
            for answers in pool.map(lambda ask: self.at(ask[0], *WHO_ASKS, "ask", "", *ask[1]),
                                    asks):
                self.assertEqual(failures(answers), answers)
        refusal = self.lab.shoal("h1", "why", "bridge-without-icc-client", "bridge-without-icc:80",
                                 check=False)
        self.assertIn("enable_icc=false", refusal.stdout)

    def test_segments_outside_the_window_reset_no_connection(self):
        for way in WAYS:
            host, inside = self.places[way]
            server = self.lab.start(host, *inside, *STRAYS, "serve", 81)
            self.addCleanup(server.communicate)
            self.addCleanup(server.kill)
            self.assertEqual(server.stdout.readline(), "ready\n")
        self.set_br_netfilter(False)
        for client in ("outside", "h1", "bridge-client", "overlay-client"):
            places = self.targets(client, list(self.first), 100)
            with self.subTest(client=client):
                self.assertEqual(failures(self.at(client, *STRAYS, "ask", *places)), {})
        self.assertEqual(self.sh("sysctl -n net.netfilter.nf_conntrack_tcp_be_liberal"), "0\n")


if __name__ == "__main__":
    main()
