#!/usr/bin/env python3
"""One host is filled with overlay endpoints up to its limits, and emptied again."""
import json
import time
from pathlib import Path

import search_path  # noqa: F401
from dense_host import DenseHost
from kernel import inside, overlays
from lab import ClusterTest, Refused, main, run, wait_until
from workload import Workload

PER_OVERLAY = 1022
RESOURCE_EXHAUSTED = 8
VISIT = Path(__file__).with_name("dense_visit.py")
ADOPTION_SECONDS = 12  # a restarted daemon removes nothing for ten seconds
SETTLED = 120


class FullHost(ClusterTest):
    CLEAR = True

    def setUp(self):
        self.network("wide", "--subnet", "10.100.0.0/20", "--ipv6")
        self.far = Workload(self, "h1", "far")
        self.far.attach("wide")
        self.crowd = DenseHost(self.lab, "h2")
        self.addCleanup(self.crowd.close)

    def work(self, names):
        found = run(*self.crowd.enter, "python3", "-B", VISIT, "far", self.far.ip4(),
                    self.far.ip6(), *names, timeout=SETTLED).stdout
        if json.loads(found):
            raise Refused(found)
        return True

    def links(self):
        return sorted(link["ifname"] for link in
                      json.loads(self.lab.on("h2", "ip", "-j", "link").stdout))

    def assert_refused(self, name, network, message):
        done = self.crowd.attach(name, network, check=False)
        self.assertEqual(done.returncode, RESOURCE_EXHAUSTED, done.stderr)
        self.assertIn(message, done.stderr)
        self.assertEqual(len(json.loads(self.crowd.inside(name, "ip", "-j", "link").stdout)), 1)
        self.assertNotIn(name, self.lab.endpoint_names("h1", network))

    def check_limits(self):
        last, extra = self.crowd.namespaces(2)
        self.assert_refused(last, "wide", "limit of 1022 endpoints on network wide")
        self.crowd.attach(last, self.network("other"))
        self.assert_refused(extra, "other", "limit of 1023 workloads on shoal_gwbridge")
        self.crowd.attach(extra, self.network("inner", "--internal"))
        self.assertEqual(self.lab.json("h2", "status", "--json")["Health"], [])
        for name in (last, extra):
            self.crowd.detach(name)
        self.crowd.detach("e0")
        self.crowd.attach("e0", "wide")

    def check_repairs(self):
        damage = {"e1": "ip link del eth0", "e250": "ip link set eth0 address 02:00:00:00:00:77",
                  "e500": "ip link del eth0", "e750": "ip link del gw0",
                  "e900": "ip link del gw0", "e1021": "nft flush ruleset"}
        for name, command in damage.items():
            self.crowd.inside(name, *command.split())
        wait_until(lambda: self.work(damage), "the endpoints are repaired", SETTLED)
        (overlay,) = overlays(self.lab, "h2")
        inside(self.lab, "h2", overlay, "ip", "link", "del", "br0")

    def check_restart(self):
        before = self.links()
        self.lab("kill", "h2")
        log = Path(self.lab.env("h2")["LOG"])
        seen = log.stat().st_size
        self.lab("start", "h2")
        wait_until(lambda: self.work(self.crowd.addresses), "all are adopted", SETTLED)
        time.sleep(ADOPTION_SECONDS)
        self.assertEqual(self.links(), before)
        self.assertNotRegex(log.read_bytes()[seen:].decode(), " (warn|warning|error) |repair")

    def test_a_full_host_works_refuses_more_and_leaves_nothing(self):
        links, descriptors = self.links(), self.crowd.descriptors()
        self.addCleanup(self.crowd.empty)
        self.crowd.grow(PER_OVERLAY, ["wide"])
        self.assertEqual(len(set(self.crowd.addresses.values())), PER_OVERLAY)
        wait_until(lambda: self.work(self.crowd.addresses), "all endpoints work", SETTLED)
        self.check_limits()
        self.check_repairs()
        wait_until(lambda: self.work(self.crowd.addresses), "the bridge is rebuilt", SETTLED)
        self.check_restart()
        self.crowd.empty()
        wait_until(lambda: self.links() == links and not overlays(self.lab, "h2"),
                   "the links and the overlay are gone", SETTLED)
        # A few sockets of the host plane stay open once they were needed.
        wait_until(lambda: self.crowd.descriptors() < descriptors + 20,
                   "the descriptors are closed", SETTLED)
        self.assertEqual(self.lab.endpoint_names("h1", "wide"), ["far"])


if __name__ == "__main__":
    main()
