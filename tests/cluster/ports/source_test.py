#!/usr/bin/env python3
"""Whom tasks see: the client itself, in 10,000 requests from outside the cluster and as many by the
service's own address, over TCP and UDP, IPv4 and IPv6, through hosts with a task and without."""
import ipaddress
import sys
from collections import Counter

import search_path  # noqa: F401
from containers import ContainerdTest, missing
from lab import SKIPPED, main
from web import IMAGE, TARGET, Outside, import_image, parse

PORT = 8080
REQUESTS = 2500  # of each kind
RATE = 1000      # a second
SERVICE = "web"
ELSEWHERE = ("--constraint", "node.hostname!=h1")


class Source(ContainerdTest):
    HOSTS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        import_image(cls.lab, cls.hosts, cls.files)
        cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--ipv6", "shop")
        cls.lab.shoal("h1", "service", "create", "--name", SERVICE, "--network", "shop",
                      "--replicas", "2", *ELSEWHERE, "--health-cmd",
                      f"netstat -ltn | grep -q ':{TARGET} '", "--health-interval", "1s",
                      "-p", f"{PORT}:{TARGET}", "-p", f"{PORT}:{TARGET}/udp",
                      IMAGE, "serve", TARGET, "print")
        cls.outside = Outside(cls.lab, cls.hosts)

    def logged(self):
        """What the tasks wrote: how often each saw whom."""
        out = Counter()
        for host in self.hosts:
            for container in self.lab.shoal(host, "ps", "-q").stdout.split():
                out.update(self.lab.shoal(host, "logs", container).stdout.splitlines())
        return out

    def check(self, requests, expected):
        """All were answered, by both tasks; and these are the new lines in their logs."""
        self.assertEqual(Counter(one.outcome for one in requests), {"ok": len(requests)})
        self.assertEqual(len({one.task for one in requests}), 2)
        self.assertEqual(self.logged() - self.before, expected)

    def setUp(self):
        self.before = self.logged()

    def test_of_who_is_outside(self):
        requests = []
        for protocol in ("tcp", "udp"):
            requests += self.outside.ask(PORT, 2 * REQUESTS, RATE, protocol)
        self.assertEqual({one.host for one in requests}, set(self.hosts))
        # In turn through each host by IPv4, then by IPv6.
        turns, rest = divmod(2 * REQUESTS, 2 * len(self.hosts))
        v4 = turns * len(self.hosts) + min(rest, len(self.hosts))
        self.check(requests, {f"{protocol} {client}": count for protocol in ("tcp", "udp")
                              for client, count in ((self.outside.v4, v4),
                                                    (self.outside.v6, 2 * REQUESTS - v4))})

    def test_of_who_is_on_its_network(self):
        """From a host with no task, and from one with."""
        endpoints = self.lab.json("h1", "endpoint", "ls", "shop", "--json")
        vips = next(row for row in endpoints if row["Name"] == SERVICE)["Addresses"].split(",")
        targets = [f"vip={ipaddress.ip_interface(vip.strip()).ip}" for vip in vips]
        self.assertEqual(len(targets), 2, "one of each family")
        for host in ("h1", "h2"):
            for protocol in ("tcp", "udp"):
                with self.subTest(host=host, protocol=protocol):
                    self.before = self.logged()
                    said = self.lab.shoal(host, "run", "--rm", "--network", "shop", "--name",
                                          "client", IMAGE, "ask", protocol, RATE, REQUESTS, TARGET,
                                          *targets).stdout
                    requests = parse(said)
                    self.assertEqual(len(requests), REQUESTS)
                    seen = self.logged() - self.before
                    # cluster_web compares with its own address: here it is only that there is one
                    # of each family, and nobody else.
                    self.assertEqual(sorted(seen.values()), [REQUESTS // 2] * 2)
                    self.check(requests, seen)


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
