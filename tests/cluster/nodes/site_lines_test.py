#!/usr/bin/env python3
"""Sites whose line drops UDP, drops large packets, or is down."""
import search_path  # noqa: F401
from containers import main
from encryption_test import Capture
from lab import slow, wait_until
from sites import ECHO, NETWORK, SitesTest, Transfer

UDP = "meta l4proto udp"
PACKETS, PACKET_BYTES = 200, 1300


class OnlyTcp(SitesTest):
    """h3's firewall drops UDP from the start. The tests run in the order of their names."""

    HOSTS = 3
    SITES = (("h3",),)

    @classmethod
    def prepare_hosts(cls):
        cls.drop_on_router("h3", UDP)
        return cls.manager

    def streams(self):
        sockets = self.lab.on("h1", "ss", "-Htnp", "state", "established", "sport", "2377").stdout
        return sockets.count("shoal-dataplane")

    def test_1_traffic_takes_tcp_until_udp_is_allowed(self):
        ends = self.workloads(self.hosts)
        self.assert_all_talk(ends)
        self.assertEqual(self.streams(), 1)
        capture = Capture(self)
        transfer = Transfer(ends["h3"], ends["h2"])
        transfer.assert_goes_on()
        transfer.end()
        seen = capture.read()
        self.assertGreater(seen["frames"], 2 * Transfer.LINES)
        self.assertEqual((seen["lost"], seen["lines"], seen["vnis"]), (0, 0, {}), seen)

        transfer = Transfer(ends["h3"], ends["h2"])
        wait_until(lambda: self.warning_codes("h3") == ["port-blocked"], "h3 warns")
        self.assertIn("allow 7947/udp", self.lab.shoal("h3", "status").stdout)
        wait_until(lambda: "over TCP" in self.lab.shoal("h1", "node", "ls").stdout, "it is listed")
        self.assertIn("over TCP", self.lab.shoal("h1", "why", "on-h3", f"on-h2:{ECHO}").stdout)
        cause = wait_until(lambda: self.lab.json("h1", "why", "--json", "on-h2",
                                                 f"on-h3:{ECHO}")["Cause"], "why warns")
        self.assertEqual((cause["Code"], cause["Nodes"]), ("port-blocked", ["h3"]))
        self.lab("kill", "--daemon-only", "h1")
        transfer.assert_goes_on()
        self.lab("start", "h1")

        self.drop_on_router("h3", "iifname lan udp dport != 7947")
        wait_until(lambda: not self.warning_codes("h3") and not self.streams(), "UDP is used", 60)
        transfer.assert_goes_on()
        transfer.end()

    @slow
    def test_2_a_transfer_outlives_udp_and_its_connection(self):
        ends = self.workloads(["h2", "h3"])
        transfer = Transfer(ends["h3"], ends["h2"])
        self.drop_on_router("h3", UDP)
        transfer.assert_goes_on()
        self.lab("renumber", "h3")
        transfer.assert_goes_on()
        self.lab("kill", "h1")
        self.lab("start", "h1")
        transfer.assert_goes_on()
        print(f"the longest pause was {transfer.end():.1f} s")
        self.assert_has_session("h3")

    @slow
    def test_3_a_saturated_slow_line_keeps_the_session_and_the_peers(self):
        self.drop_on_router("h3", UDP)
        ends = self.workloads(["h2", "h3"])
        self.assert_all_talk(ends)
        self.on_router("h3",
                       *"tc qdisc add dev wan root tbf rate 8mbit burst 32k limit 64k".split())
        self.addCleanup(self.on_router, "h3", *"tc qdisc del dev wan root".split())

        def failures():
            return [self.lab.json(host, "status", "--json")["Counters"]["gossip_failures_total"]
                    for host in self.hosts]

        before = failures()
        ends["h2"].serve("sink", 9)
        sent = ends["h3"].traffic("send", ends["h2"].ip4(), 9, 20 << 20, timeout=120)
        self.assertEqual(sent["sent"], sent["received"])
        self.assertEqual(failures(), before)
        self.assertEqual(self.warning_codes("h3"), ["port-blocked"])

    def test_4_a_removed_node_cannot_use_its_connection_or_a_new_one(self):
        self.drop_on_router("h3", UDP)
        ends = self.workloads(["h2", "h3"])
        self.assert_all_talk(ends)
        # Without its daemon, h3 does not learn of its removal, and keeps its keys and its stream.
        self.lab("kill", "--daemon-only", "h3")
        self.assertEqual(ends["h3"].ping(ends["h2"].ip4(), 100), "ok")
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        ends["h3"].endpoints.clear()
        wait_until(lambda: ends["h3"].ping(ends["h2"].ip4(), 100) == "lost", "h3 is cut off")

        def received():
            return int(self.lab.on("h2", "cat", "/sys/class/net/eth0/statistics/rx_bytes").stdout)

        # This lasts longer than the relay keeps the old connection.
        before = received()
        pings = ends["h3"].run("ping", "-q", "-c", 5 * PACKETS, "-i", 0.012, "-s", PACKET_BYTES,
                               "-W", 1, ends["h2"].ip4(), check=False)
        self.assertIn(" 0 received", pings.stdout)
        self.assertLess(received() - before, PACKETS * PACKET_BYTES / 2)


@slow
class RemoteLabel(SitesTest):
    def test_a_public_worker_without_udp_takes_tcp(self):
        self.lab.on("h2", "nft", "table ip wall { chain in { type filter hook input priority -5; "
                    f"iifname eth0 {UDP} drop; }}; }}")
        self.lab.shoal("h1", "node", "update", "--label-add", "shoal.remote=true", "h2")
        self.assert_all_talk(self.workloads(self.hosts))
        wait_until(lambda: "over TCP" in self.lab.shoal("h1", "node", "ls").stdout, "it is listed")


@slow
class NarrowLine(SitesTest):
    SITES = (("h2",),)

    def test_both_ends_follow_the_mtu_of_either_direction_without_icmp(self):
        for host in self.hosts:  # A batch of datagrams must be split before the router.
            self.lab.on(host, "ip", "link", "set", "eth0", "gso_max_segs", 1)
        ends = self.workloads(self.hosts)
        full = ends["h1"].endpoints[NETWORK]["MTU"]
        for side, size in (("lan", 1400), ("wan", 1377), ("wan", 1500)):
            self.drop_on_router("h2", "meta l4proto icmp",
                                f"iifname {side} {UDP} ip length > {size}")
            mtu = full - 1500 + size
            wait_until(lambda mtu=mtu: {end.link()["mtu"] for end in ends.values()} == {mtu},
                       f"both ends have the MTU {mtu}", deadline=90)
            self.assertEqual(ends["h1"].ping(ends["h2"].ip4(), mtu), "ok")


@slow
class NoUplink(SitesTest):
    HOSTS = 3
    SITES = (("h2", "h3"),)

    def test_neighbors_find_each_other_after_both_were_killed(self):
        ends = self.workloads(["h2", "h3"])
        self.assert_all_talk(ends)
        self.drop_on_router("h2", "iifname lan", "iifname wan")
        self.lab("kill", "h2", "h3")
        self.lab("start", "h2", "h3")
        self.assert_all_talk(ends)
        # Only gossip can tell h2 of this change.
        ends["h3"].detach_by_force(NETWORK)
        ends["h2"].wait_for_name("on-h3", [], deadline=60)
        self.drop_on_router("h2")
        for host in ends:
            self.assert_has_session(host)
        self.assert_no_warnings()


if __name__ == "__main__":
    main()
