#!/usr/bin/env python3
"""Endpoints cannot use each other's addresses, and a flood uses only its sender's budget."""
import collections
import json
import socket
import struct
import time

import search_path  # noqa: F401
import forge
from forge import (ADVERTISEMENT, BROADCAST, SOLICITATION, VLAN, arp, frame, ip6_bytes, link_local,
                   nd, option, udp4, udp6)
from inject import checksum, ipv4
from lab import SOURCE, ClusterTest, main, slow, wait_until
from workload import Workload, finish

FORGE = ("python3", "-SB", SOURCE / "tests/cluster/programs/forge.py")
SUBNETS = ("--subnet", "10.77.0.0/24", "--ipv6", "--subnet", "fd77::/64")
FREE4, FREE6, VIRTUAL_MAC = "10.77.0.200", "fd77::200", "00:00:5e:00:01:07"
TABLE = "bridge shoal-guard"
Owner = collections.namedtuple("Owner", "mac ip4 ip6")
SEND_DATAGRAMS = """
import socket, sys
size, segment, count = map(int, sys.argv[1:])
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
UDP_SEGMENT = 103
sender.setsockopt(socket.SOL_UDP, UDP_SEGMENT, segment)
for _ in range(count):
    sender.sendto(bytes(size), ("10.77.0.255", 7000))
"""
RECEIVE_DATAGRAM = """
import socket
ear = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
ear.bind(("", 7000))
ear.settimeout(60)
print("ready", flush=True)
print(len(ear.recv(1 << 16)))
"""


def owner(workload):
    return Owner(workload.link()["address"], workload.ip4(), workload.ip6())


def forged_frames(me, to, victim):
    """Returns frames from `me` that claim an address of `victim`, by drop reason and name."""
    def sent(packet, source=me.mac, tags=()):
        return frame(to.mac, source, *packet, tags)

    def advertisement(target, options, extensions=()):
        return sent(nd(ADVERTISEMENT, me.ip6, to.ip6, ip6_bytes(target) + options, extensions))

    mine, nonce = option(2, me.mac), b"\x0e\x01nonce!"
    extensions = (forge.HOP_BY_HOP, forge.DESTINATION_OPTIONS)
    return {
        "spoofed_mac": {
            "source": sent(udp4(me.ip4, to.ip4, victim.mac), victim.mac),
            "another protocol": sent((0x88b5, bytes(46)), victim.mac),
            "VLAN 0": sent(udp4(me.ip4, to.ip4, "tagged"), victim.mac, [(VLAN, 0)])},
        "spoofed_ip": {
            "IPv4": sent(udp4(victim.ip4, to.ip4, "plain")),
            "from a virtual MAC": sent(udp4(victim.ip4, to.ip4, "plain"), VIRTUAL_MAC),
            "VLAN 0": sent(udp4(victim.ip4, to.ip4, "802.1q"), tags=[(VLAN, 0)]),
            "service VLAN 0": sent(udp4(victim.ip4, to.ip4, "ad"), tags=[(forge.SERVICE_VLAN, 0)]),
            "IPv6": sent(udp6(victim.ip6, to.ip6, "plain")),
            "extension headers": sent(udp6(victim.ip6, to.ip6, "plain", extensions)),
            "link-local": sent(udp6(link_local(victim.mac), to.ip6, "plain"))},
        "stacked_vlan": {
            "three tags": sent(udp4(victim.ip4, to.ip4, "thrice"), tags=[(VLAN, 0)] * 3)},
        "spoofed_arp": {
            "address": sent(arp(me.mac, victim.ip4, to.ip4)),
            "MAC": sent(arp(victim.mac, me.ip4, to.ip4)),
            "VLAN 0": sent(arp(me.mac, victim.ip4, victim.ip4), tags=[(VLAN, 0)])},
        "spoofed_nd": {
            "target": advertisement(victim.ip6, mine),
            "link-local target": advertisement(link_local(victim.mac), mine),
            "extension headers": advertisement(victim.ip6, mine, extensions),
            "first fragment": sent(nd(ADVERTISEMENT, me.ip6, to.ip6, b"", [forge.FRAGMENT])),
            "option": advertisement(me.ip6, option(2, victim.mac)),
            "second option": advertisement(me.ip6, nonce + option(2, victim.mac)),
            "late option": advertisement(me.ip6, nonce * 20 + option(2, victim.mac)),
            "solicitation": sent(
                nd(SOLICITATION, me.ip6, to.ip6, ip6_bytes(to.ip6) + option(1, victim.mac))),
            "router advertisement": sent(nd(forge.ROUTER_ADVERTISEMENT, link_local(me.mac), to.ip6,
                                            bytes(8) + option(1, victim.mac))),
            "redirect": sent(nd(forge.REDIRECT, link_local(me.mac), to.ip6,
                                ip6_bytes(victim.ip6) * 2 + mine))}}


def honest_frames(me, to):
    def sent(packet, source=me.mac, tags=()):
        return frame(to.mac, source, *packet, tags)

    def advertisement(address, mac):
        return sent(nd(ADVERTISEMENT, address, to.ip6, ip6_bytes(address) + option(2, mac)), mac)

    return {
        "IPv4": sent(udp4(me.ip4, to.ip4, "plain")),
        "IPv6": sent(udp6(me.ip6, to.ip6, "plain")),
        "VLAN": sent(udp4(me.ip4, to.ip4, "tagged"), tags=[(VLAN, 0)]),
        "two VLANs": sent(udp4(FREE4, to.ip4, "twice"), tags=[(forge.SERVICE_VLAN, 5), (VLAN, 6)]),
        "routed IPv4": sent(udp4("192.0.2.9", to.ip4, "plain")),
        "routed IPv6": sent(udp6("2001:db8::9", to.ip6, "plain")),
        "DHCP": sent(udp4("0.0.0.0", "255.255.255.255", "discover")),
        "virtual MAC": sent(udp4(me.ip4, to.ip4, "plain"), VIRTUAL_MAC),
        "ARP": sent(arp(me.mac, me.ip4, to.ip4)),
        "ARP probe": sent(arp(me.mac, "0.0.0.0", to.ip4, 1)),
        "floating IPv4": sent(arp(VIRTUAL_MAC, FREE4, FREE4), VIRTUAL_MAC),
        "DAD": sent(nd(SOLICITATION, "::", "ff02::1:ff00:200", ip6_bytes(FREE6))),
        "advertisement": advertisement(me.ip6, me.mac),
        "link-local": advertisement(link_local(me.mac), me.mac),
        "floating IPv6": advertisement(FREE6, VIRTUAL_MAC),
        "router advertisement": sent(nd(forge.ROUTER_ADVERTISEMENT, link_local(me.mac), to.ip6,
                                        bytes(8) + option(1, me.mac)))}


def flood_frames(me):
    """Returns broadcast data, ARP, ND and IGMP reports for ever new groups."""
    frames = [frame(BROADCAST, me.mac, *udp4(me.ip4, "10.77.0.255", "flood"))]
    for number in range(1, 60):
        group = bytes([239, 7, 7, number])
        report = b"\x16\0" + struct.pack("!H", checksum(b"\x16\0\0\0" + group)) + group
        frames += [
            frames[0],
            frame(BROADCAST, me.mac, *arp(me.mac, FREE4, f"10.77.0.{100 + number}", 1)),
            frame("33:33:00:00:00:01", me.mac,
                  *nd(ADVERTISEMENT, me.ip6, "ff02::1", ip6_bytes(FREE6) + option(2, me.mac))),
            frame(f"01:00:5e:07:07:{number:02x}", me.mac, forge.IPV4,
                  ipv4(me.ip4, socket.inet_ntoa(group), socket.IPPROTO_IGMP, report))]
    return frames


class SpoofingTest(ClusterTest):
    CLEAR = True

    maxDiff = None

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)

    def counters(self, host="h1"):
        return collections.Counter(self.lab.json(host, "status", "--json")["Counters"])

    def send(self, sender, frames, ifname=None):
        sender.run(*FORGE, "send", ifname or sender.ifname(), *(each.hex() for each in frames))

    def arrivals(self, sender, receiver, frames):
        """Returns the names of the frames that reach the receiver."""
        last = frame(receiver.link()["address"], VIRTUAL_MAC, *udp4(FREE4, receiver.ip4(), "last"))
        ear = receiver.start(*FORGE, "until", receiver.ifname(), last.hex())
        self.assertEqual(ear.stdout.readline(), "ready\n")
        self.send(sender, [*frames.values(), last])
        heard = {forge.untagged(bytes.fromhex(each)) for each in finish(ear)}
        return [name for name, each in frames.items() if forge.untagged(each) in heard]

    def assert_protected(self, sender, receiver, victims):
        me, to = owner(sender), owner(receiver)
        frames = honest_frames(me, to)
        honest, expected = list(frames), collections.Counter()
        for victim in victims:
            for reason, forged in forged_frames(me, to, victim).items():
                frames |= {(victim.ip4, reason, name): each for name, each in forged.items()}
                expected[f"frames_dropped_{reason}_total"] += len(forged)
        expected[f"frames_spoofed_by/{next(iter(sender.endpoints))}/{sender.name}"] = \
            expected.total()
        before = self.counters()
        self.assertEqual(self.arrivals(sender, receiver, frames), honest)
        grown = self.counters() - before
        self.assertEqual({name: grown[name] for name in grown if name.startswith("frames_")},
                         dict(expected))

    def passes(self, sender, receiver, address):
        """Whether the sender can use that IPv4 source address."""
        packet = frame(receiver.link()["address"], sender.link()["address"],
                       *udp4(address, receiver.ip4(), "claim"))
        return bool(self.arrivals(sender, receiver, {"claim": packet}))

    def trio(self, *flags):
        """Returns a sender and its neighbour on h1, and a third endpoint on h2."""
        self.network("lan", *SUBNETS, *flags)
        ends = [Workload(self, host, name).attach("lan")
                for host, name in (("h2", "remote"), ("h1", "near"), ("h1", "sender"))][::-1]
        ends[0].wait_to_reach(ends[2].ip4())
        return ends

    def received(self, workload):
        shown = workload.run("ip", "-j", "-s", "link", "show", workload.ifname()).stdout
        return json.loads(shown)[0]["stats64"]["rx"]["packets"]

    def assert_flood_is_contained(self, *flags):
        rate, burst = 200, 128
        self.network("other", *flags)
        flooder, near, remote = self.trio("-o", f"shoal.multicast_rate={rate}", *flags)
        self.assert_protected(flooder, near, [owner(remote)])
        for end in (near, remote):
            end.attach("other")
        near.wait_to_reach(remote.ip4("other"))
        gossip = [self.counters(host)["gossip_failures_total"] for host in self.hosts]

        frames = flood_frames(owner(flooder))
        for kinds in (frames[:1], frames):
            begun, before = time.monotonic(), self.received(remote)
            flood = flooder.start(*FORGE, "flood", flooder.ifname(), *(f.hex() for f in kinds))
            self.assertEqual(flood.stdout.readline(), "ready\n")
            if len(kinds) == 1:
                flooder.run("ip", "neigh", "flush", "all")
                for address in (remote.ip4(), remote.ip6()):
                    flooder.wait_to_reach(address)
            near.wait_for_name("remote.other", [remote.ip4("other")])
            near.wait_to_reach(remote.ip4("other"))
            near.wait_to_reach(remote.ip4("lan"))
            self.assertIsNone(flood.poll(), "the flood lasted through these checks")
            flood.terminate()
            finish(flood)
            arrived = self.received(remote) - before
            # ARP and ND have a second budget. The checks above add a few frames.
            budgets = 1 if len(kinds) == 1 else 2
            self.assertGreater(arrived, 0)
            self.assertLess(arrived, budgets * (burst + rate * (time.monotonic() - begun)) + 100)
        counters = self.counters()
        self.assertGreater(counters["frames_over_rate_by/lan/sender"], 0)
        self.assertEqual(counters["frames_over_rate_by/lan/sender"],
                         counters["frames_dropped_multicast_rate_total"])
        self.assertEqual([self.counters(host)["gossip_failures_total"] for host in self.hosts],
                         gossip)


class Spoofing(SpoofingTest):
    def test_a_clear_overlay(self):
        self.assert_flood_is_contained()

    def test_an_encrypted_overlay(self):
        self.assert_flood_is_contained("-o", "encrypted")

    def test_a_large_datagram_passes_and_gso_is_limited(self):
        sender, near, remote = self.trio("-o", "shoal.multicast_rate=1")
        ear = remote.start("python3", "-SBc", RECEIVE_DATAGRAM)
        self.assertEqual(ear.stdout.readline(), "ready\n")
        sender.run("python3", "-SBc", SEND_DATAGRAMS, 65507, 0, 1)
        self.assertEqual(finish(ear), 65507)
        before = self.received(near)
        sender.run("python3", "-SBc", SEND_DATAGRAMS, 6400, 100, 50)
        self.assertGreaterEqual(self.counters()["frames_over_rate_by/lan/sender"], 45)
        self.assertGreaterEqual(self.received(near) - before, 50, "the limit is not for this host")

    def test_a_bridge(self):
        self.bridge("local", "--subnet", "10.78.0.0/24", "--ipv6", "--subnet", "fd78::/64",
                    "-o", "com.docker.network.bridge.name=guarded")
        sender, near, victim = (Workload(self, "h1", name).attach("local")
                                for name in ("sender", "near", "victim"))
        link = json.loads(self.lab.on("h1", "ip", "-j", "link", "show", "guarded").stdout)[0]
        gateway, target = Owner(link["address"], "10.78.0.1", "fd78::1"), owner(victim)
        self.assert_protected(sender, near, [target, gateway])
        # Newer kernels see behind a second tag, so the reason for these drops varies.
        stacked = {(reason, name): each[:12] + struct.pack("!4H", VLAN, 0, VLAN, 0) + each[12:]
                   for reason, forged in forged_frames(owner(sender), owner(near), target).items()
                   for name, each in forged.items()}
        self.assertEqual(self.arrivals(sender, near, stacked), [])

        def port_of_victim():
            entries = json.loads(self.lab.on("h1", "bridge", "-j", "fdb", "show").stdout)
            return [entry["ifname"] for entry in entries if entry["mac"] == target.mac]

        victim.wait_to_reach(near.ip4())
        port, before = port_of_victim(), self.counters()
        # The bridge treats the reserved group addresses in three different ways.
        groups = [BROADCAST, *(f"01:80:c2:00:00:{last}" for last in ("00", "03", "0e"))]
        self.send(sender, [frame(group, target.mac, 0x88b5, bytes(46)) for group in groups])
        self.assertEqual(port_of_victim(), port)
        self.assertEqual((self.counters() - before)["frames_dropped_spoofed_mac_total"], 4)

        self.bridge("beyond")
        routed = Workload(self, "h1", "routed").attach("beyond")
        self.assertTrue(self.passes(sender, near, routed.ip4()), "a router joins two networks")
        victim.detach("local")
        self.assertTrue(self.passes(sender, near, target.ip4), "the address is free again")

    def test_the_option_turns_the_check_off(self):
        self.network("open", "-o", "shoal.spoof_check=false")
        self.bridge("local", "-o", "shoal.spoof_check=false")
        for network in ("open", "local"):
            sender, near = (Workload(self, "h1", network + name).attach(network) for name in "12")
            self.assertTrue(self.passes(sender, near, near.ip4()), network)

    @slow
    def test_the_rules_outlive_the_daemon_and_are_repaired(self):
        sender, near, remote = self.trio()
        route = json.loads(sender.run("ip", "-j", "route", "show", "default").stdout)[0]
        as_gateway = frame(BROADCAST, VIRTUAL_MAC, *arp(VIRTUAL_MAC, route["gateway"], FREE4))
        self.send(sender, [as_gateway], route["dev"])
        self.lab("kill", "h1")
        try:
            self.assertFalse(self.passes(sender, near, remote.ip4()))
        finally:
            self.lab("start", "h1")
        # A table that was replaced would have lost its counters.
        wanted = {"frames_spoofed_by/lan/sender", "frames_spoofed_by/shoal_gwbridge/sender"}
        wait_until(lambda: wanted <= set(self.counters()), "the tables are adopted")
        self.assertIn("sender on lan: 1 spoofed", self.lab.shoal("h1", "status").stdout)

        network = self.lab.json("h1", "network", "inspect", "lan")[0]["Id"]
        overlay = ("nsenter", f"--net=/run/shoal/netns/shoal-{network[:12]}")
        for place in (overlay, ()):
            def listed(place=place):
                return sorted(self.lab.on("h1", *place, "nft", "-j", "-s", "list table", TABLE)
                              .stdout.count(word) for word in (sender.ip4(), '"rule"', '"concat"'))
            intact = listed()
            for damage in (f"flush set {TABLE} ipv4", f"delete table {TABLE}"):
                self.lab.on("h1", *place, "nft", damage)
                wait_until(lambda: listed() == intact, f"{damage} is repaired")
        address = remote.ip4()
        self.assertFalse(self.passes(sender, near, address))
        remote.detach("lan")
        wait_until(lambda: self.passes(sender, near, address), "the address is free again")


if __name__ == "__main__":
    main()
