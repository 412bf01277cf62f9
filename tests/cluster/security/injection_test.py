#!/usr/bin/env python3
"""Ten thousand forged frames from the underlay against two live nodes: none reaches an endpoint of
an encrypted network, and each is counted."""
import itertools
import json
import random
import signal
import struct
import subprocess

import search_path  # noqa: F401
from inject import ethernet, udp, vxlan_for
from lab import SOURCE, ClusterTest, Refused, main, run, wait_until
from workload import Workload

INJECT = SOURCE / "tests/cluster/programs/inject.py"
VXLAN, TUNNEL = 4789, 7947
OF_A_KIND = 1250
PINGS = 50  # enough records to forge from
RECORD_HEADER, TAG = 8, 16


class Injection(ClusterTest):
    HOSTS = 3

    def started(self, process):
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        if process.stdout.readline() != "ready\n":
            raise Refused(process.stderr.read())
        return process

    @staticmethod
    def ended(process):
        process.send_signal(signal.SIGTERM)
        return json.loads(process.stdout.readline())

    def record(self, port):
        return self.started(subprocess.Popen(self.lab.in_fabric(INJECT, "record", port), text=True,
                                             stdout=subprocess.PIPE, stderr=subprocess.PIPE))

    def hear(self, end):
        """What comes into an endpoint's interface; its process is known by its own name."""
        return self.started(end.start("python3", "-B", INJECT, "hear", end.ifname()))

    def inject(self, packets):
        """Each is (source host, destination host, ports, payload)."""
        lines = "".join(ethernet(self.macs[to], self.macs[by],
                                 udp(self.addresses[by], self.addresses[to], ports, payload)).hex()
                        + "\n" for by, to, ports, payload in packets)
        with subprocess.Popen(self.lab.in_fabric(INJECT, "send"), text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as process:
            return int(process.communicate(lines)[0])

    def dropped(self):
        """By reason, of h1 and h2 together."""
        total = {}
        for host in ("h1", "h2"):
            for name, count in self.lab.json(host, "status", "--json")["Counters"].items():
                if name.startswith("encrypted_dropped_"):
                    reason = name.removeprefix("encrypted_dropped_").removesuffix("_total")
                    total[reason] = total.get(reason, 0) + count
        return total

    def setUp(self):
        self.addresses = {host: self.lab.env(host)["ADDRESS"] for host in self.hosts}
        self.macs = {host: json.loads(self.lab.on(host, "ip", "-j", "link", "show", "eth0").stdout)
                     [0]["address"] for host in self.hosts}

    def recorded(self, ends, removed):
        """Packets between h1 and h2, and those of a node that is removed afterwards."""
        recorder = self.record(TUNNEL)
        for _ in range(PINGS):
            self.assertEqual(ends[0].ping(ends[1].ip4(), 100), "ok")
            self.assertEqual(removed.ping(ends[0].ip4(), 100), "ok")
        hosts = {address: host for host, address in self.addresses.items()}
        live, old = [], []
        for source, destination, payload in self.ended(recorder):
            packet = (hosts[source], hosts[destination], (TUNNEL, TUNNEL), bytes.fromhex(payload))
            if "h3" not in packet:
                live.append(packet)
            elif packet[0] == "h3" and packet[1] == "h1":
                old.append(packet)
        self.assertGreaterEqual(min(len(live), len(old)), PINGS)
        return live, old

    def test_no_forged_frame_reaches_an_endpoint_and_all_are_counted(self):
        self.network("safe", "--opt", "encrypted")
        self.network("open", "--opt", "encrypted=false")
        ends = [Workload(self, host, f"end{host[1:]}").attach("safe") for host in self.hosts]
        third = ends.pop()
        bare = Workload(self, "h1", "bare").attach("open")
        for end in (ends[1], third):
            end.wait_to_reach(ends[0].ip4())
        live, old = self.recorded(ends, third)
        node = self.lab.json("h3", "status", "--json")["NodeID"]
        self.addCleanup(third.detach_by_force, "safe")
        self.lab.shoal("h1", "node", "rm", "--force", node)
        wait_until(lambda: not third.reaches(ends[0].ip4()), "the removed node reaches nobody")
        self.lab("kill", "h3")  # it would go on calling, and be counted
        self.addCleanup(self.lab, "start", "h3")

        # What is heard here is heard there: the same frame on a network in clear.
        ear = self.hear(bare)
        self.inject([("h2", "h1", (VXLAN, VXLAN), vxlan_for(bare, "open"))])
        self.assertEqual(self.ended(ear), 1)

        chance = random.Random(1)
        forged = self.forge(live, old, chance, ends)
        ears = [self.hear(end) for end in ends]
        before = self.dropped()
        for kind, packets in forged.items():
            self.assertEqual(self.inject(packets), len(packets), kind)
        count = sum(map(len, forged.values()))
        self.assertGreaterEqual(count, 10_000)

        def counted():
            return {reason: now - before.get(reason, 0) for reason, now in self.dropped().items()
                    if now > before.get(reason, 0)}
        wait_until(lambda: sum(counted().values()) >= count, f"{count} are counted: {counted()}")
        print(f"{count} forged frames: {counted()}")
        for reason in ("in_clear", "tunnel_replayed", "tunnel_forged", "tunnel_unknown_session"):
            self.assertGreaterEqual(counted()[reason], OF_A_KIND, reason)
        self.assertEqual([self.ended(ear) for ear in ears], [0, 0])
        self.assertTrue(ends[0].reaches(ends[1].ip4()))

    def forge(self, live, old, chance, ends):
        def taken(packets):
            return itertools.islice(itertools.cycle(packets), OF_A_KIND)

        def changed(packet, change):
            return (*packet[:3], change(packet[3]))

        def flip(payload):
            at = chance.randrange(len(payload) * 8)
            return bytes(byte ^ (1 << at % 8 if i == at // 8 else 0)
                         for i, byte in enumerate(payload))

        def seal_otherwise(payload):
            """A record with the next counters of a live session, and a body by another key."""
            return payload[:4] + struct.pack("!I", chance.randrange(1 << 10, 1 << 12)) + \
                chance.randbytes(len(payload) - RECORD_HEADER)

        records = [packet for packet in live if packet[3][0] & 0x80]
        clear = [(by, to, (VXLAN, VXLAN), vxlan_for(end, "safe"))
                 for by, to, end in (("h2", "h1", ends[0]), ("h1", "h2", ends[1]))]
        return {
            "in clear": list(taken(clear)),
            "in clear, without a VNI": [changed(packet, lambda payload: bytes(4) + payload[4:])
                                        for packet in taken(clear)],
            "again": list(taken(records)),
            "cut short": [changed(packet, lambda payload: payload[:chance.randrange(
                1, len(payload))]) for packet in taken(live)],
            "sealed with another key": [changed(packet, seal_otherwise)
                                        for packet in taken(records)],
            "with a flipped bit": [changed(packet, flip) for packet in taken(live)],
            "of a removed node": list(taken(old)),
            "of no session": [changed(packet, lambda payload: b"\x80" + chance.randbytes(
                len(payload) - 1)) for packet in taken(records)]}


if __name__ == "__main__":
    main()
