#!/usr/bin/env python3
"""DNS forwarding to slow, link-local and old upstream servers."""
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
from lab import SOURCE, ClusterTest, main, slow, wait_until
from workload import Workload

UPSTREAM = ("python3", "-B", SOURCE / "tests/cluster/programs/dns_upstream.py")
ADDRESS = "192.0.2.7"


def dig(client, name, *flags):
    return client.run("dig", "@127.0.0.11", "+short", "+time=10", "+tries=1", *flags, name,
                      check=False).stdout.split()


class Upstreams(ClusterTest):
    HOSTS = 1

    def setUp(self):
        self.server = Workload(self, "h1", "server").attach("bridge")
        self.assertEqual(self.server.start(*UPSTREAM).stdout.readline(), "ready\n")

    def client(self, name, *flags):
        return Workload(self, "h1", name).attach("bridge", *flags)

    def test_a_slow_upstream_is_waited_for_from_the_first_query(self):
        client = self.client("client", "--dns", self.server.ip4())
        with ThreadPoolExecutor() as pool:
            answers = pool.map(lambda flag: dig(client, f"slow.{flag[1:]}.example", flag),
                               ("+notcp", "+tcp"))
        self.assertEqual(list(answers), [[ADDRESS], [ADDRESS]])

    def test_old_servers(self):
        client = self.client("client", "--dns", self.server.ip4())
        # FORMERR and NOTIMP come last, because they turn EDNS off for the server.
        for fault, count in (("upper", 1), ("trailing", 1), ("dropedns", 1), ("cut", 100),
                             ("notcp", 29), ("oversize", 400), ("formerr", 1), ("notimp", 1)):
            for flag in ("+notcp", "+tcp"):
                with self.subTest(fault=fault, transport=flag):
                    # Shoal always tries EDNS for a client that wants DNSSEC.
                    edns = "+dnssec" if fault in ("formerr", "notimp") else "+edns"
                    answers = dig(client, f"{fault}.{flag[1:]}.example", flag, edns)
                    self.assertEqual((answers[:1], len(answers)), ([ADDRESS], count))

    @slow
    def test_a_link_local_upstream_of_the_host_on_an_interface_that_appears_late(self):
        client = self.client("client")
        self.lab.on("h1", "sh", "-c", "echo nameserver fe80::53%late0 >/etc/resolv.conf")
        self.addCleanup(self.lab.on, "h1", "sh", "-c", "echo >/etc/resolv.conf")
        self.assertEqual(client.status_of("before.example"), "SERVFAIL")
        for life in ("first", "second"):
            self.lab.on("h1", "ip", "link", "add", "late0", "up", "type", "veth",
                        "peer", "late0", "netns", "server")
            self.lab.on("h1", "ip", "address", "add", "fe80::1/64", "dev", "late0", "nodad")
            self.server.run("ip", "link", "set", "late0", "addrgenmode", "none", "up")
            self.server.run("ip", "address", "add", "fe80::53/64", "dev", "late0", "nodad")
            wait_until(lambda name=life: dig(client, f"{name}.example") == [ADDRESS], "an answer")
            self.assertEqual(dig(client, f"{life}.tcp.example", "+tcp"), [ADDRESS])
            self.lab.on("h1", "ip", "link", "del", "late0")

    @slow
    def test_a_link_local_upstream_of_an_endpoint_survives_a_restart(self):
        self.network("six", "--ipv6")
        self.server.attach("six", "--ifname", "six0")
        self.addCleanup(self.server.detach, "six")
        self.server.run("ip", "address", "flush", "dev", "six0", "scope", "link")
        self.server.run("ip", "address", "add", "fe80::53/64", "dev", "six0", "nodad")
        client = Workload(self, "h1", "client")
        client.attach("six", "--ifname", "up0", "--dns", "fe80::53%up0")
        wait_until(lambda: dig(client, "before.example") == [ADDRESS], "an answer")
        self.assertIn("fe80::53%up0", self.lab.shoal("h1", "endpoint", "inspect", "client").stdout)
        self.lab("restart", "h1")
        wait_until(lambda: dig(client, "after.example") == [ADDRESS], "an answer after a restart")


if __name__ == "__main__":
    main()
