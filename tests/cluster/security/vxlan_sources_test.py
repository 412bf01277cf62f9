#!/usr/bin/env python3
"""A clear overlay takes VXLAN packets from the cluster's nodes, and from nobody else."""
import json
from contextlib import ExitStack

import search_path  # noqa: F401
from inject import ethernet, udp
from idle_clock import daemons, idle_seconds_until
from lab import CLEAR_CLUSTER, ClusterTest, main, run, slow, wait_until
from workload import Workload

SEND = """
import socket, sys
source, source_port, target, port, packet = sys.argv[1:]
sender = socket.socket(socket.AF_INET6 if ":" in target else socket.AF_INET, socket.SOCK_DGRAM)
if source:
    sender.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
    sender.bind((source, int(source_port)))
sender.sendto(bytes.fromhex(packet), (target, int(port)))
"""
LISTEN = """
import socket
ear = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
ear.bind(("", 9))
ear.settimeout(60)
print("ready", flush=True)
while True:
    print(ear.recv(99).decode(), flush=True)
"""


class Sources(ClusterTest):
    """The victim is on h1. h2 is a member without that network, and h3 is no member."""
    HOSTS = 3
    JOIN = False
    ADDRESS, PORT, SECOND = "ADDRESS", 4789, "198.51.100.1"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.address = {host: cls.lab.env(host)[cls.ADDRESS] for host in cls.hosts}
        cls.lab.shoal("h1", "init", CLEAR_CLUSTER, "--advertise-addr", cls.address["h1"],
                      "--data-path-port", cls.PORT)
        cls.join("h2")
        cls.lab.on("h1", "ip", "addr", "add", cls.SECOND, "dev", "lo")
        cls.lab.on("h2", "ip", "route", "add", cls.SECOND, "via", cls.address["h1"])

    @classmethod
    def join(cls, host):
        token = cls.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        first = cls.address["h1"]
        cls.lab.shoal(host, "join", "--token", token,
                      f"[{first}]:2377" if ":" in first else f"{first}:2377")

    def setUp(self):
        self.network("red")
        self.victim = Workload(self, "h1", "victim").attach("red")
        self.vni = self.lab.json("h1", "network", "inspect", "red")[0]["VNI"]
        self.mac = self.victim.link()["address"]
        self.ear = self.victim.start("python3", "-SBc", LISTEN)
        self.assertEqual(self.ear.stdout.readline(), "ready\n")

    def send(self, sender, text, target, source="", port=None):
        frame = ethernet(self.mac, "02:00:00:00:00:99",
                         udp("10.9.9.9", self.victim.ip4(), (9, 9), text.encode()))
        packet = b"\x08\0\0\0" + (self.vni << 8).to_bytes(4, "big") + frame
        command = ("python3", "-SBc", SEND, source, self.PORT, target, port or self.PORT,
                   packet.hex())
        if isinstance(sender, Workload):
            sender.run(*command)
        else:
            self.lab.on(sender, *command)

    def heard(self):
        """Returns what has arrived so far. A packet from a member marks the end."""
        self.send("h2", "end", self.address["h1"])
        lines = []
        while (line := self.ear.stdout.readline()) != "end\n":
            self.assertTrue(line, "the member's packet was dropped")
            lines.append(line.strip())
        return lines

    def dropped(self, host, counter):
        listed = self.lab.on(host, "nft", "-j", "list", "counter", "inet", "shoal-vxlan", counter)
        return json.loads(listed.stdout)["nftables"][1]["counter"]["packets"]

    def on_bridge(self, host, name, *flags, publish=()):
        self.lab.shoal(host, "network", "create", "-d", "bridge", "--ipv6", *flags, name)
        self.addCleanup(self.lab.shoal, host, "network", "rm", name)
        workload = Workload(self, host, name).attach(name, *publish)
        workload.run("sysctl", "-w", "net.ipv6.ip_nonlocal_bind=1")
        return workload

    def gateway(self, workload):
        v6 = ":" in self.SECOND
        address = workload.ip6() if v6 else workload.ip4()
        return address.rpartition(":" if v6 else ".")[0] + (":1" if v6 else ".1")

    def test_workloads_and_strangers_are_not_heard(self):
        h1, h2 = self.address["h1"], self.address["h2"]
        near = self.on_bridge("h1", "near")
        far = self.on_bridge("h2", "far", publish=("-p", "5353:7/udp"))
        far.serve("echo", 7)
        jailed = self.on_bridge("h1", "jail", "--internal")
        routed = self.on_bridge(
            "h2", "routed", "-o", "com.docker.network.bridge.enable_ip_masquerade=false")
        for workload in (near, far):
            workload.wait_to_reach(h1)
        self.send("h3", "reflected by a published port", h2, source=h1, port=5353)
        for text, sender, target, source in (
                ("own host", near, h1, ""),
                ("gateway", jailed, self.gateway(jailed), ""),
                ("spoofed", near, h1, h2),
                ("spoofed to the gateway", jailed, self.gateway(jailed), h2),
                ("masqueraded", far, h1, ""),
                ("masqueraded to another address", far, self.SECOND, ""),
                ("routed", routed, h1, ""),
                ("spoofed as its host", routed, h1, h2),
                ("loopback", "h1", h1, ""),
                ("stranger", "h3", h1, "")):
            self.send(sender, text, target, source)
        self.assertEqual(self.heard(), [])
        for host, counter in (("h1", "not_a_member"), ("h1", "spoofed"), ("h2", "forwarded")):
            self.assertGreater(self.dropped(host, counter), 0, counter)

    @slow
    def test_a_member_is_heard_on_any_uplink_but_not_on_a_bridge_of_containers(self):
        h1, h2 = self.address["h1"], self.address["h2"]
        fabric = ("nsenter", "--net=" + self.lab.env("h1")["NETNS"].removesuffix("h1") + "fabric")
        mac = "02:53:00:00:00:02"
        self.lab.on("h1", "sysctl", "-w", "net.ipv4.conf.all.rp_filter=0")

        def arrive_on(port, bridge=None):
            """h2 now sends to a second interface of h1, which has no address."""
            # The interface answers ARP for all of h1's addresses, so h2 forgets its MAC last.
            undo.callback(self.lab.on, "h2", "ip", "neigh", "del", h1, "dev", "eth0")
            run(*fabric, "ip", "link", "add", port, "up", "master", "fabric", "type", "veth",
                "peer", "name", port, "address", mac, "netns", self.lab.env("h1")["NETNS"])
            undo.callback(self.lab.on, "h1", "ip", "link", "del", port)
            self.lab.on("h1", "ip", "link", "set", port, "up")
            if bridge:
                self.lab.on("h1", "ip", "link", "add", bridge, "address", mac, "up",
                            "type", "bridge")
                undo.callback(self.lab.on, "h1", "ip", "link", "del", bridge)
                self.lab.on("h1", "ip", "link", "set", port, "master", bridge)
            self.lab.on("h2", "ip", "neigh", "replace", h1, "lladdr", mac, "dev", "eth0")

        def listed(name):
            return self.lab.on("h1", "nft", "list", "set", "inet", "shoal-vxlan", name).stdout

        def is_dropped_on(bridge):
            self.send("h2", "spoofed", h1)
            return f'{h2} . "{bridge}"' in listed("spoofed_from")

        for port, bridge in (("eth1", None), ("eth2", "vmbr1")):
            with ExitStack() as undo:
                arrive_on(port, bridge)
                wait_until(lambda name=bridge or port: f'"{name}"' in listed("uplinks"),
                           "h1 finds the uplink")
                self.assertEqual(self.heard(), [])
        for port, bridge in (("veth1a2b3c4", "renamed"), ("web0", "podman1")):
            with ExitStack() as undo:
                arrive_on(port, bridge)
                wait_until(lambda name=bridge: is_dropped_on(name), "h1 records the sender")
            self.assertEqual(self.heard(), [])

    def test_a_node_is_heard_from_its_join_until_its_removal(self):
        def hears_h3():
            self.send("h3", "h3", self.address["h1"])
            return self.heard() == ["h3"]
        self.assertFalse(hears_h3())
        self.join("h3")
        pids = daemons(self.lab, "h1", "h3")
        self.assertLess(idle_seconds_until(hears_h3, "h1 admits the new member", pids), 5)
        self.lab.shoal("h3", "leave")
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        wait_until(lambda: not hears_h3(), "h1 shuts out the removed node")

    def test_the_table_outlives_the_daemon_and_is_repaired(self):
        def only_members_are_heard():
            self.send("h3", "stranger", self.address["h1"])
            return self.heard() == []
        self.lab("kill", "h1")
        try:
            self.assertTrue(only_members_are_heard())
        finally:
            self.lab("start", "h1")
        # An attach waits for the new daemon's first pass, which must not replace the table.
        Workload(self, "h1", "later").attach("red")
        self.assertGreater(self.dropped("h1", "not_a_member"), 0)
        self.assertTrue(only_members_are_heard())
        for damage in ("delete table inet shoal-vxlan", "flush set inet shoal-vxlan vnis",
                       f"add element inet shoal-vxlan members {{ {self.address['h3']} }}"):
            self.lab.on("h1", "nft", damage)
            wait_until(only_members_are_heard, f"h1 repairs: {damage}")

    def test_another_programs_vni_on_the_same_port_works(self):
        for host, peer, last in (("h1", "h3", 1), ("h3", "h1", 2)):
            self.lab.on(host, "ip", "link", "add", "other", "up", "type", "vxlan", "id", 42,
                        "local", self.address[host], "remote", self.address[peer],
                        "dstport", self.PORT)
            self.addCleanup(self.lab.on, host, "ip", "link", "del", "other")
            self.lab.on(host, "ip", "addr", "add", f"203.0.113.{last}/24", "dev", "other")
        self.lab.on("h3", "busybox", "ping", "-c1", "-W5", "203.0.113.1")


@slow
class SourcesOnIpv6WithAnotherPort(Sources):
    ADDRESS, PORT, SECOND = "ADDRESS6", 4800, "2001:db8:53::1"


if __name__ == "__main__":
    main()
