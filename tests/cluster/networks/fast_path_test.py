#!/usr/bin/env python3
"""The eBPF fast path carries established connections, and admits nothing that the rules drop."""
import json
import socket
import struct

import search_path  # noqa: F401
from encryption_test import Capture
from fast_path import PORT, FastPathTest
from inject import checksum, ethernet
from lab import main, wait_until
from workload import Workload

# Both scripts outlast several leases, so that some packets meet each state of the flow.
SEND_FRAMES = """
import socket, sys, time
sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
for _ in range(int(sys.argv[2])):
    sender.sendto(bytes.fromhex(sys.argv[1]), ("eth0", 0x0800))
    time.sleep(0.01)
"""
SEND_VXLAN = """
import socket, sys, time
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sender.bind((sys.argv[3], 0))
for _ in range(int(sys.argv[2])):
    sender.sendto(bytes.fromhex(sys.argv[1]), (sys.argv[4], 4789))
    time.sleep(0.01)
"""
COUNT = 20
DONT_FRAGMENT = 0x4000


class FastPath(FastPathTest):
    def segment(self):
        """Returns a frame of the busy connection. The server counts its wrong TCP checksum."""
        port = int(self.client.run("ss", "-Htn", "state", "established").stdout
                   .split()[2].split(":")[1])
        tcp = struct.pack("!HHIIBBHHH", port, PORT, 1, 1, 5 << 4, 0x10, 1000, 1, 0)
        fields = struct.pack("!BBHHHBB", 0x45, 0, 40, 0, DONT_FRAGMENT, 64, socket.IPPROTO_TCP)
        addresses = socket.inet_aton(self.client.ip4()) + socket.inet_aton(self.server.ip4())
        packet = fields + struct.pack("!H", checksum(fields + addresses)) + addresses + tcp
        return ethernet(self.server.link()["address"], self.client.link()["address"], packet)

    def bad_segments(self):
        shown = self.server.run("nstat", "-jasz", "TcpInCsumErrors").stdout
        return json.loads(shown)["kernel"]["TcpInCsumErrors"]

    def send_vxlan(self, frame, vni, source, target, count=COUNT):
        packet = b"\x08\0\0\0" + (vni << 8).to_bytes(4, "big") + frame
        self.lab.on("h1", "python3", "-SBc", SEND_VXLAN, packet.hex(), count, source, target)

    def test_a_busy_connection_opens_no_way_around_the_rules(self):
        self.connect()
        self.network("blue")
        neighbor = Workload(self, "h1", "neighbor").attach("red")
        stranger = Workload(self, "h1", "stranger").attach(
            "blue", "--mac-address", self.client.link()["address"])
        Workload(self, "h2", "twin").attach("blue", "--mac-address", self.server.link()["address"])
        blue = self.lab.json("h1", "network", "inspect", "blue")[0]["VNI"]
        outsider = self.address["h1"] + "0"
        self.lab.on("h1", "ip", "addr", "add", outsider, "dev", "lo")
        self.addCleanup(self.lab.on, "h1", "ip", "addr", "del", outsider + "/32", "dev", "lo")
        self.wait_for_fast()

        frame, h1, h2 = self.segment(), self.address["h1"], self.address["h2"]
        for workload in (neighbor, stranger):
            workload.run("python3", "-SBc", SEND_FRAMES, frame.hex(), COUNT)
        self.send_vxlan(frame, blue, h1, h2)
        self.send_vxlan(frame, self.red["VNI"], outsider, h2)
        self.assertEqual(self.bad_segments(), 0)
        # The same frame arrives if a member sends it on the right network.
        self.send_vxlan(frame, self.red["VNI"], h1, h2, 1)
        wait_until(lambda: self.bad_segments() == 1, "the server receives the member's frame")

        # A datagram that imitates the connection must not draw its packets to another address.
        decoy = h2 + "0"
        self.lab.on("h2", "ip", "addr", "add", decoy, "dev", "lo")
        self.addCleanup(self.lab.on, "h2", "ip", "addr", "del", decoy + "/32", "dev", "lo")
        self.lab.on("h2", "nft", "table ip decoy { chain seen { type filter hook prerouting "
                    f"priority -400; ip daddr {decoy} counter; }}; }}")
        self.send_vxlan(frame, self.red["VNI"], h1, decoy)
        self.wait_for_fast()
        self.assertIn(f"packets {COUNT} ", self.lab.on("h2", "nft", "list table ip decoy").stdout)
        self.assert_stream_survived()

    def test_encrypting_the_network_ends_it(self):
        self.connect()
        self.network("blue")
        Workload(self, "h1", "other").attach("blue")  # The fast path stays installed on h1.
        self.wait_for_fast()
        self.lab.shoal("h1", "network", "update", "--opt", "encrypted", "red")
        capture = Capture(self)
        received = self.client.link_bytes()
        wait_until(lambda: self.client.link_bytes() > received + 4000, "the connection goes on")
        self.assert_stream_survived()
        self.assertEqual(capture.read()["lines"], 0)

    def test_it_outlives_the_daemon_and_goes_when_it_is_turned_off(self):
        self.connect()
        self.wait_for_fast()
        self.addCleanup(self.lab, "restart", "h2")
        filters = ("tc", "filter", "show", "dev", "eth0", "ingress")
        before = self.lab.on("h2", *filters).stdout
        self.lab("kill", "h2")
        self.wait_for_fast(self.server)
        self.lab("start", "h2")
        wait_until(lambda: self.lab.on("h2", *filters).stdout != before, "h2 has new programs")
        self.wait_for_fast(self.server)

        self.disabled("restart", "h2")
        wait_until(lambda: not self.traces("h2"), "h2 has removed the fast path")
        self.wait_for_normal(self.server)
        self.wait_for_fast(self.client)
        self.assert_stream_survived()


if __name__ == "__main__":
    main()
