#!/usr/bin/env python3
"""Broadcast reaches every host of an overlay, and multicast the hosts that have listeners."""
import json
import socket

import search_path  # noqa: F401
from kernel import inside, overlays
from lab import ClusterTest, main, slow, wait_until
from multicast import BROADCAST, Member

GROUPS = ("239.1.2.3", "ff15::1234")
TUNNEL = ("--opt", "encrypted")


def is_udp(frame):
    return {b"\x08\x00": frame[23], b"\x86\xdd": frame[20]}.get(frame[12:14]) == socket.IPPROTO_UDP


def is_announcement(frame):
    """Whether it is an ARP reply or a neighbor advertisement."""
    return frame[21] == 2 if frame[12:14] == b"\x08\x06" else frame[54:55] == b"\x88"


class Multicast(ClusterTest):
    CLEAR = True
    HOSTS = 3

    def members(self, *flags):
        """Creates a network with a sender on h1, a listener on h2 and a bystander on h3."""
        self.network("lan", "--ipv6", "--subnet", "10.5.0.0/24", *flags)
        self.sender, self.listener, self.bystander = (
            Member(self, host, name, "lan")
            for host, name in zip(self.hosts, ("sender", "listener", "bystander")))
        self.others = [self.listener, self.bystander]

    def destinations(self, host, mac):
        listed = inside(self.lab, host, overlays(self.lab, host)[0], "bridge", "-j", "fdb")
        return [each["dst"] for each in json.loads(listed) if each["mac"] == mac and "dst" in each]

    def check_delivery(self):
        sender, listener = self.sender, self.listener
        for address in ("10.5.0.255", BROADCAST, "224.0.0.1", "ff02::1"):
            sender.delivers(address, self.others)
        for group in GROUPS:
            listener.ask("join", group)
            sender.delivers(group, [listener])
            self.assertFalse(sender.reaches_host(group, self.bystander))
            self.bystander.ask("join", group)
            fragmented = sender.delivers(group, self.others, 20000)
            segmented = sender.delivers(group, self.others, 1000, 10)
            sender.delivers(BROADCAST, self.others)
            for each in self.others:
                self.assertEqual([size for size, _ in each.received(fragmented)], [20000])
                wait_until(lambda e=each: [size for size, _ in e.received(segmented)]
                           == [1000] * 10, "every segment arrives once")
            self.bystander.ask("leave", group)
        for group in GROUPS:
            sender.stops_sending(group, self.bystander)
            sender.delivers(group, [listener])

        # A group of 224.0.0.0/24 is flooded, but not another group with the same MAC.
        listener.ask("join", "239.0.0.4")
        sender.delivers("239.0.0.4", [listener])
        self.assertFalse(sender.reaches_host("239.0.0.4", self.bystander))
        sender.ask("join", "224.0.0.251")
        wait_until(lambda: sender.reaches_host("224.0.0.251", self.bystander), "mDNS is flooded")

        # The source is link-local once duplicate address detection has ended.
        listener.ask("join", "ff02::fb")
        source = wait_until(lambda: [source for _, source in
                                     listener.received(sender.delivers("ff02::fb", [listener]))
                                     if source.startswith("fe80:")], "a link-local source")[0]
        listener.delivers(source, [sender])

    def check_that_control_traffic_stays_local(self):
        """Only the test's own UDP leaves h1, whatever starts, joins or asks there."""
        late = Member(self, "h1", "late", "lan")
        late.run("sysctl", "-w", "net.ipv4.conf.eth0.force_igmp_version=2",
                 "net.ipv6.conf.eth0.force_mld_version=1")
        for group in GROUPS:
            late.ask("join", group)
            self.listener.delivers(group, [late])
        late.ask("send", "10.5.0.77", "nobody has this address")
        late.delivers(BROADCAST, self.others)
        for witness in self.others:
            def control_frames(member, witness=witness):
                mac = bytes.fromhex(member.link()["address"].replace(":", ""))
                return [frame for frame in witness.captured()
                        if frame[6:12] == mac and frame[0] & 1 and not is_udp(frame)]
            # A host announces each of the three addresses of a remote endpoint to its own ports.
            frames = control_frames(late)
            self.assertEqual([frame.hex() for frame in frames if not is_announcement(frame)], [])
            self.assertEqual(len(frames), 3)
            self.assertEqual(control_frames(witness), [], "another host's announcements came back")

    def check_too_many_groups(self):
        many = [f"239.7.{number // 250}.{number % 250 + 2}" for number in range(2000)]
        self.listener.ask("join", *many)
        for group in (many[0], many[-1], *GROUPS):
            self.sender.delivers(group, [self.listener])
        wait_until(lambda: self.sender.reaches_host("239.9.9.9", self.listener), "h2 gets all")
        self.assertFalse(self.sender.reaches_host(many[-1], self.bystander))
        self.sender.delivers(self.listener.ip4(), [self.listener])

    def test_on_vxlan(self):
        self.members()
        self.check_delivery()
        self.check_that_control_traffic_stays_local()
        self.check_too_many_groups()

        # h2's bridge would drop unknown unicast, so only a counter on h2 can show it.
        def received_bytes():
            listed = inside(self.lab, "h2", overlays(self.lab, "h2")[0],
                            "ip", "-j", "-s", "link", "show", "vxlan0")
            return json.loads(listed)[0]["stats64"]["rx"]["bytes"]
        before = received_bytes()
        source = self.sender.link()["address"].replace(":", "")
        for _ in range(200):
            self.sender.ask("send_frame", "020000009999" + source + "88b5" + "00" * 1400)
        self.sender.delivers(BROADCAST, [self.listener])
        self.assertLess(received_bytes() - before, 100 * 1400)

        self.listener.ask("leave", "239.7.0.2")
        wait_until(lambda: not self.destinations("h1", "00:00:00:00:00:00"), "flooding ends")
        self.sender.delivers(self.listener.ip4(), [self.listener])

    def test_in_the_tunnel(self):
        self.members(*TUNNEL)
        self.check_delivery()
        self.check_that_control_traffic_stays_local()
        self.check_too_many_groups()

    @slow
    def test_listeners_outlast_restarts_and_end_with_their_process_or_endpoint(self):
        self.members()
        sender, listener = self.sender, self.listener
        witness = Member(self, "h2", "witness", "lan")
        listener.run("nft", "table inet own { chain input { type filter hook input priority 0; "
                     "meta l4proto igmp drop; }; }")
        for group in GROUPS:
            listener.ask("join", group)
            sender.delivers(group, [listener])
        for host in ("h1", "h2"):
            self.lab("kill", host)
        sender.delivers(GROUPS[0], [listener])
        listener.ask("join", "239.4.4.4")
        for host in ("h1", "h2"):
            self.lab("start", host)
        for group in ("239.4.4.4", *GROUPS):
            sender.delivers(group, [listener])
        self.assertFalse(sender.reaches_host(GROUPS[0], self.bystander))

        witness.ask("join", "239.5.5.5")
        sender.delivers("239.5.5.5", [witness])
        listener.peer.kill()
        for group in GROUPS:
            sender.stops_sending(group, witness)
        self.assertEqual(len(self.destinations("h1", "01:00:5e:05:05:05")), 1)
        witness.detach("lan")
        wait_until(lambda: not self.destinations("h1", "01:00:5e:05:05:05"), "the group ends")

    @slow
    def test_the_option_keeps_groups_on_their_host(self):
        for flags in ((), TUNNEL):
            self.network("lan", "--opt", "shoal.multicast=false", *flags)
            sender, near, far = (Member(self, host, name, "lan") for host, name in
                                 (("h1", "sender"), ("h1", "near"), ("h2", "far")))
            for each in (near, far):
                each.ask("join", GROUPS[0])
            sender.delivers(far.ip4(), [far])
            texts = [sender.delivers(address, [near]) for address in (BROADCAST, GROUPS[0])]
            sender.delivers(far.ip4(), [far])
            self.assertEqual([far.received(text) for text in texts], [[], []])
            self.doCleanups()


if __name__ == "__main__":
    main()
