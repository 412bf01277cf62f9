#!/usr/bin/env python3
"""The eBPF fast path follows changes of the host, falls back by itself, and leaves nothing."""
import json
import os

import search_path  # noqa: F401
from fast_path import PORT, FastPathTest
from lab import SOURCE, main, run, wait_until
from workload import Workload

# This is how a process notices a kernel without BPF.
WITHOUT_BPF = """
import ctypes, errno, os, sys
ALLOW, FAIL_WITH = 0x7FFF0000, 0x50000
seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
call = seccomp.seccomp_syscall_resolve_name(b"bpf")
assert seccomp.seccomp_rule_add(rules, FAIL_WITH | errno.ENOSYS, call, 0) == 0
assert seccomp.seccomp_load(rules) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""
MTU_LINK = os.environ.get("SHOAL_LAB_LINK") == "mtu"
# The lab sets these offloads on a host and on its port of the bridge.
GRO, TSO = ("on", "off") if MTU_LINK else ("off", "on")
UNAVAILABLE = "fast path is unavailable"
FOREIGN_FILTER = "tc filter add dev eth0 ingress protocol arp pref 7 u32 match u32 0 0"


class Traffic(FastPathTest):
    def transfer(self):
        answer = self.client.traffic("send", self.server.ip4(), PORT + 1, 30 << 20)
        self.assertEqual(answer["received"], answer["sent"])

    def test_only_a_plain_veth_carries_frames_above_the_mtu(self) -> None:
        def received() -> dict[str, int]:
            shown = self.lab.on("h2", "ip", "-j", "-s", "link", "show", "eth0").stdout
            return dict(json.loads(shown)[0]["stats64"]["rx"])

        self.connect()
        self.server.serve("sink", PORT + 1)
        self.wait_for_fast()
        self.assert_stream_survived()  # Its small packets would lower the mean.
        before = received()
        self.transfer()
        after = received()
        mean = (after["bytes"] - before["bytes"]) / (after["packets"] - before["packets"])
        self.assertEqual(mean <= 1514, MTU_LINK, mean)

    def test_data_arrives_whole_with_and_without_offloads(self):
        self.connect()
        self.server.serve("sink", PORT + 1)
        self.wait_for_fast()
        self.addCleanup(self.lab.on, "h1", "ethtool", "-K", "eth0", "tx", "on")
        self.addCleanup(self.lab.on, "h2", "ethtool", "-K", "eth0", "gro", GRO)
        for host, feature in (("h1", "tx on"), ("h1", "tx off"), ("h2", "gro on")):
            self.lab.on(host, "ethtool", "-K", "eth0", *feature.split())
            before = self.counters(self.client)
            self.transfer()
            sent, normal, _ = (a - b for a, b in zip(self.counters(self.client), before))
            self.assertLess(normal, sent, feature)
        errors = self.server.run("nstat", "-jasz", "TcpInCsumErrors").stdout
        self.assertEqual(json.loads(errors)["kernel"]["TcpInCsumErrors"], 0)

    def test_segments_that_rx_gro_list_merges_arrive_without_checksum_errors(self):
        self.connect()
        self.server.serve("sink", PORT + 1)
        # As on a real wire, h2 receives single frames and merges them itself.
        wire = ("nsenter", "--net=" + self.lab.env("h2")["NETNS"].removesuffix("h2") + "fabric",
                "ethtool", "-K", "h2")
        card = ("h2", "ethtool", "-K", "eth0")
        self.addCleanup(run, *wire, "tx", "on", "tso", TSO)
        self.addCleanup(self.lab.on, *card, "rx", "on", "gro", GRO, "rx-gro-list", "off")
        run(*wire, "tx", "off", "tso", "off")
        self.lab.on(*card, "rx", "off", "gro", "on", "rx-gro-list", "on")
        self.wait_for_fast()
        self.transfer()
        errors = self.server.run("nstat", "-jasz", "TcpInCsumErrors").stdout
        self.assertEqual(json.loads(errors)["kernel"]["TcpInCsumErrors"], 0)

    def test_a_narrower_path_stalls_no_transfer(self):
        self.connect()
        self.server.serve("sink", PORT + 1)
        self.wait_for_fast()
        route = (self.address["h2"], "dev", "eth0", "mtu", "1300")
        self.lab.on("h1", "ip", "route", "add", *route)
        self.addCleanup(self.lab.on, "h1", "ip", "route", "del", *route)
        self.transfer()

    def test_a_busy_connection_obeys_the_host_without_a_daemon(self):
        self.connect()
        self.lab("kill", "all")
        self.addCleanup(wait_until,
                        lambda: self.lab.shoal("h1", "node", "ls").stdout.count("Ready") == 2,
                        "both nodes are ready")
        self.addCleanup(self.lab, "start", "all")
        peer = self.address["h2"]
        policy = f"dst {peer} proto udp dport 4789 dir out"
        firewall = ("nft 'add table ip mine; add chain ip mine c {{ type filter hook {} priority 0;"
                    " }}; add rule ip mine c udp dport 4789 drop'")
        changes = [
            (f"ip route add blackhole {peer}", f"ip route del blackhole {peer}"),
            (f"ip neigh replace {peer} dev eth0 lladdr 02:00:00:00:00:09",
             f"ip neigh del {peer} dev eth0"),
            (firewall.format("output"), "nft delete table ip mine"),
            (firewall.format("input"), "nft delete table ip mine"),
            (f"ip xfrm policy add {policy} tmpl proto esp", f"ip xfrm policy del {policy}")]
        for change, undo in changes:
            with self.subTest(change):
                self.wait_for_fast(self.client)
                self.lab.on("h1", "sh", "-c", change)
                try:
                    self.wait_for_stall()
                finally:
                    self.lab.on("h1", "sh", "-c", undo)
        self.wait_for_fast()
        self.assert_stream_survived()

    def test_a_connection_follows_its_address_to_another_host(self):
        self.connect()
        self.wait_for_fast()
        same = ("--ip", self.server.ip4(), "--mac-address", self.server.link()["address"])
        self.server.detach("red")
        heir = Workload(self, "h1", "heir").attach("red", *same)
        self.assertNotEqual(self.stream.wait(120), 0)
        self.assertIn("ConnectionResetError", self.stream.stderr.read())
        heir.serve("echo", PORT)
        self.assertEqual(self.client.traffic("say", heir.ip4(), PORT, "tcp")["result"], "ok")

    def test_drift_is_repaired(self):
        self.connect()
        transit = f"shoal_f{self.red['VNI']}"
        for drift in ("tc qdisc del dev eth0 clsact", f"tc filter del dev {transit} ingress",
                      f"ip link set {transit} down", f"ip link del {transit}"):
            self.wait_for_fast(self.client)
            self.lab.on("h1", *drift.split())
        for drift in ("tc qdisc del dev fast0 clsact", "ip link del vxlan0"):
            self.wait_for_fast(self.client)
            self.in_overlay("h1", *drift.split())
        self.wait_for_fast()
        self.assert_stream_survived()

    def test_encrypted_networks_never_use_it(self):
        self.connect("-o", "encrypted")
        wait_until(lambda: not self.traces("h1") + self.traces("h2"), "no host has a fast path")
        self.assert_stream_survived()


class Removal(FastPathTest):
    def test_a_kernel_without_bpf_is_reported_once(self):
        self.addCleanup(self.lab, "restart", "h2")
        run("python3", "-SBc", WITHOUT_BPF, SOURCE / "deploy/lab", "restart", "h2",
            env=self.lab.environment)
        before = self.log_of("h2").count(UNAVAILABLE)
        self.connect()
        self.wait_for_fast(self.client)
        for number in range(5):
            Workload(self, "h2", f"more{number}").attach("red")
            self.wait_for_normal(self.server)
        self.assertEqual(self.log_of("h2").count(UNAVAILABLE), before + 1)
        self.assertEqual(self.traces("h2"), [])

    def test_an_ingress_qdisc_is_left_alone_until_it_goes(self):
        wait_until(lambda: not self.traces("h1"), "h1 has no fast path without an overlay")
        self.lab.on("h1", "tc", "qdisc", "add", "dev", "eth0", "ingress")
        self.connect()
        self.assertIn("eth0 has an ingress qdisc", self.log_of("h1"))
        self.wait_for_normal(self.client)
        self.lab.on("h1", "tc", "qdisc", "del", "dev", "eth0", "ingress")
        self.wait_for_fast(self.client)


class Leaving(FastPathTest):
    def test_cleanup_and_leave_remove_only_the_filters_of_shoal(self):
        self.connect()
        self.wait_for_fast()
        self.lab("stop", "h2")
        self.lab.on("h2", "shoald", "--cleanup", "--containerd", "/run/shoal/none.sock")
        self.assertEqual(self.traces("h2"), [])

        self.lab("start", "h2")
        wait_until(lambda: len(self.traces("h2")) > 4, "h2 has restored the fast path")
        self.lab.on("h2", *FOREIGN_FILTER.split())
        self.server.detach("red")
        Workload(self, "h2", "last").attach("red").endpoints.clear()
        self.lab.shoal("h2", "leave", "--force")
        self.lab.shoal("h1", "node", "rm", "--force", "h2")
        wait_until(lambda: len(self.traces("h2")) == 1, "only the underlay's qdisc is left")
        for hook, kinds in (("ingress", {"u32"}), ("egress", set())):
            shown = self.lab.on("h2", "tc", "-j", "filter", "show", "dev", "eth0", hook).stdout
            self.assertEqual({each["kind"] for each in json.loads(shown)}, kinds)


if __name__ == "__main__":
    main()
