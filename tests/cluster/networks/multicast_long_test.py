#!/usr/bin/env python3
"""Multicast with old protocol versions, nested interfaces, restarts, repair and floods."""
import time
import unittest

import search_path  # noqa: F401
import dockerd
from kernel import inside, overlays
from lab import ClusterTest, main, wait_until
from multicast import BROADCAST, Member

GROUP, GROUP6 = "239.1.2.3", "ff15::1234"
ADOPTION_SECONDS = 12  # A restarted daemon removes nothing for 10 seconds.
JOIN = f"""
import socket, struct, sys, time
member = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
member.setsockopt(socket.SOL_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("{GROUP}")
                  + struct.pack("4xi", socket.if_nametoindex(sys.argv[1])))
time.sleep(600)
"""
REPEAT_FRAME = """
import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
wire.bind(("eth0", 0))
frame = bytes.fromhex(sys.argv[1])
for _ in range(200000):
    wire.send(frame)
"""


class MulticastLong(ClusterTest):
    CLEAR = True

    def setUp(self):
        self.network("lan", "--ipv6")
        self.sender = Member(self, "h1", "sender", "lan")
        self.listener = Member(self, "h2", "listener", "lan")

    def test_old_versions_join_and_leave_in_any_order(self):
        second = Member(self, "h2", "second", "lan")
        both = [self.listener, second]
        for version in (2, 1):
            groups = [GROUP, GROUP6][:version]
            for each in both:
                each.run("sysctl", "-w", f"net.ipv4.conf.eth0.force_igmp_version={version}",
                         "net.ipv6.conf.eth0.force_mld_version=1")
                for group in groups:
                    each.ask("join", group)
                    self.sender.delivers(group, [each])
            for group in groups:
                second.ask("leave", group)
            time.sleep(2)  # A wrong withdrawal would have arrived by now.
            for group in groups:
                self.assertTrue(self.sender.reaches_host(group, second))
                self.listener.ask("leave", group)
            for group in groups:
                self.sender.stops_sending(group, second)

    def test_a_listener_with_its_own_mac_answers_queries_after_a_restart(self):
        self.listener.run("sh", "-ec", "ip link add child link eth0 type macvlan mode bridge; "
                          "ip addr add 192.0.2.9/32 dev child; ip link set child up")
        member = self.listener.start("python3", "-SBc", JOIN, "child")
        wait_until(lambda: self.sender.reaches_host(GROUP, self.listener), "the group arrives")
        self.assert_no_gap_in_restarts()
        member.kill()
        self.sender.stops_sending(GROUP, self.listener)

    def assert_no_gap_in_restarts(self):
        for host in self.hosts:
            self.lab("kill", host)
            self.lab("start", host)
            end = time.monotonic() + ADOPTION_SECONDS
            while time.monotonic() < end:
                self.assertTrue(self.sender.reaches_host(GROUP, self.listener))

    @unittest.skipIf(dockerd.missing(), "needs dockerd")
    def test_a_container_of_dockerd_listens(self):
        docker = dockerd.LabDockerd(self.lab, "h2")
        self.addCleanup(docker.close)
        docker("network", "create", "-d", "shoal", "--ipam-driver", "shoal", "lan")
        docker("run", "-d", "--name", "dock", "--network", "lan", "box", "sleep", "600")
        pid = docker("inspect", "-f", "{{.State.Pid}}", "dock").stdout.strip()
        self.listener.processes.append(self.lab.start(
            "h2", "nsenter", f"--net=/proc/{pid}/ns/net", "python3", "-SBc", JOIN, "eth0"))
        wait_until(lambda: self.sender.reaches_host(GROUP, self.listener), "the group arrives")
        docker("rm", "-f", "dock")
        self.sender.stops_sending(GROUP, self.listener)

    def test_repair(self):
        self.listener.ask("join", GROUP)
        self.sender.delivers(GROUP, [self.listener])
        for mac in ("ff:ff:ff:ff:ff:ff", "01:00:5e:01:02:03"):
            inside(self.lab, "h1", overlays(self.lab, "h1")[0],
                   "bridge", "fdb", "del", mac, "dev", "vxlan0")
        for address in (BROADCAST, GROUP):
            self.sender.delivers(address, [self.listener])
        inside(self.lab, "h2", overlays(self.lab, "h2")[0], "ip", "link", "del", "br0")
        self.listener.ask("join", GROUP6)
        for group in (GROUP, GROUP6):
            self.sender.delivers(group, [self.listener])

    def test_a_flood_of_reports_loses_no_listener(self):
        noisy = Member(self, "h2", "noisy", "lan")
        source = noisy.link()["address"].replace(":", "")
        report = ("01005e000016" + source + "0800" + "46c00028000040000102000000000000e0000016"
                  "94040000" + "220000000000000104000000ef090909")
        flood = noisy.start("python3", "-SBc", REPEAT_FRAME, report)
        wait_until(lambda: self.sender.reaches_host("239.9.9.9", self.listener), "the flood runs")
        self.listener.ask("join", GROUP)
        self.sender.delivers(GROUP, [self.listener])
        self.assertEqual(flood.wait(self.lab.COMMAND_SECONDS), 0)
        self.sender.stops_sending("239.8.8.8", self.listener)
        self.sender.delivers(GROUP, [self.listener])


if __name__ == "__main__":
    main()
