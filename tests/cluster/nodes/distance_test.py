#!/usr/bin/env python3
"""A worker that is one second of round-trip time away from its manager, as over a satellite."""
import json
import subprocess

import search_path  # noqa: F401
from containers import main
from lab import SOURCE, wait_until
from shop import ShopTest
from workload import Workload

ROUND_TRIP_SECONDS = 1
PATIENCE_SECONDS = 60


class Distance(ShopTest):
    HOSTS = 2
    JOIN = False

    def setUp(self):
        for host in self.hosts:
            self.outside("ip", "link", "set", host, "nomaster")
            # The relay forwards plain frames, so the senders must checksum and segment them.
            self.lab.on(host, "ethtool", "-K", "eth0", "tx", "off")
        relay = self.enterContext(subprocess.Popen(
            self.lab.in_fabric(SOURCE / "tests/cluster/programs/slow_link.py", *self.hosts,
                               ROUND_TRIP_SECONDS / 2),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assertEqual(relay.stdout.readline(), "ready\n")

    def test_it_joins_and_carries_traffic_and_is_never_declared_failed(self):
        self.lab.shoal("h1", "init", "--advertise-addr", self.addresses["h1"])
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, self.addresses["h1"])
        far, near = Workload(self, "h2", "far"), Workload(self, "h1", "near")
        for network, flags in (("clear", ("--opt", "encrypted=false")), ("secret", ())):
            self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *flags,
                           network)
            far.attach(network)
            near.attach(network)
        self.who("web", "--detach", "--publish", "8080:80", "--constraint", "node.hostname==h2",
                 "--stop-grace-period", "0s")
        far.serve("echo", 7)
        for network in ("clear", "secret"):
            near.wait_for_name(f"far.{network}", [far.ip4(network)], deadline=PATIENCE_SECONDS)
            wait_until(lambda a=far.ip4(network): near.probe(a, 7, seconds=5) == "open",
                       f"an answer on {network}", PATIENCE_SECONDS)
        wait_until(lambda: "h2-1" in self.lab.on(
            "h1", "curl", "-sS", "--noproxy", "*", "--max-time", 10,
            f"http://{self.addresses['h1']}:8080/").stdout,
            "the distant task answers through h1", PATIENCE_SECONDS)
        for host in self.hosts:
            counters = self.lab.json(host, "status", "--json")["Counters"]
            self.assertEqual(counters["gossip_failures_total"], 0, host)
            # The first probe does not know the distance yet.
            self.assertLessEqual(counters["gossip_suspicions_total"], 3, host)
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        self.assertEqual([each for each in report["Findings"] if each["Severity"] != "note"], [])


if __name__ == "__main__":
    main()
