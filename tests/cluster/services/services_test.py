#!/usr/bin/env python3
"""The shop: three services on three hosts, found by name, published on every node, used from
outside; scaled, updated, moved off a drained and a killed node; and what keeps a service down is
said."""
import re
import sys
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import missing
from idle_clock import daemons, idle_seconds_until
from lab import SKIPPED, main, slow, wait_until
from shop import ShopTest

REASON_SECONDS = 2  # until `service ps` says why, but for what else the machine has to do
BUSY_SECONDS = 10   # of the daemons' idle time, which also passes on a machine that is never idle
# The second check hangs, so the number of failures stays at 1 until the test has seen it.
FAIL_ONCE = "mkdir /tmp/checked || sleep 1000; false"

SILENT = "127.0.0.1:5999"
# Takes connections and says nothing.
SILENT_REGISTRY = """
import socket, time
host, port = "%s".split(":")
server = socket.create_server((host, int(port)))
print("listens", flush=True)
time.sleep(1000)
""" % SILENT


def waited():
    """Seconds in which somebody on this machine waited for a processor or for a disk, where the
    kernel counts them."""
    total = 0
    for what in ("cpu", "io") if Path("/proc/pressure/cpu").exists() else ():
        some = Path("/proc/pressure", what).read_text().splitlines()[0]
        total += int(some.rsplit("total=", 1)[1]) / 1e6
    return total


class Stopwatch:
    """Runs while the machine has time for all: what goes on then is what somebody waits for."""

    def __init__(self):
        self.begun = time.monotonic(), waited()

    def seconds(self):
        return time.monotonic() - self.begun[0] - (waited() - self.begun[1])


class Services(ShopTest):
    def remove_network(self, name):
        self.lab.shoal("h1", "network", "rm", name)

    def test_the_shop(self):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "shop-net")
        self.addCleanup(wait_until, lambda: not self.remove_network("shop-net"),
                        "the network is free")
        on = ("--network", "shop-net", "--constraint")
        self.service("db", *on, "node.hostname==h3", command=["db"])
        self.service("api", *on, "node.hostname!=h1", "-p", "3000:3000", command=["api"])
        self.service("frontend", *on, "node.hostname==h1", "-p", "8080:80", command=["frontend"])
        for host in self.hosts:
            page = self.fetch(host)
            self.assertIn("Orders so far: 0", page)
            self.assertIn(f"You are {self.client}", page, "the client's own address")
        self.fetch("h1", 3000, "/?order=fish")
        self.assertIn("Orders so far: 1", self.fetch("h2"))

        self.lab.shoal("h1", "service", "update", "--constraint-rm", "node.hostname==h1",
                       "--replicas", "6", "frontend")
        self.assertEqual(self.running("frontend"), ["h1", "h1", "h2", "h2", "h3", "h3"])
        self.lab.shoal("h1", "node", "update", "--availability", "drain", "h2")
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active", "h2")
        wait_until(lambda: self.running("frontend") == ["h1"] * 3 + ["h3"] * 3 and
                   self.running("api") == ["h3"], "h2 is drained")
        served = {re.search("served by (.*)\\.<", self.fetch("h2", 8080)).group(1)
                  for _ in range(30)}
        self.assertGreater(len(served), 3, "requests are spread")

    def test_what_keeps_a_service_down_is_said(self):
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--subnet", "172.30.0.0/29",
                       "small")
        self.addCleanup(wait_until, lambda: not self.remove_network("small"),
                        "its addresses are given back")
        registry = self.lab.start("h1", "python3", "-c", SILENT_REGISTRY)
        self.addCleanup(registry.communicate)
        self.addCleanup(registry.terminate)
        registry.stdout.readline()
        cases = {
            "missing": (["--constraint", "node.role==manager"], "no-such-image", "No such image"),
            "silent": (["--constraint", "node.role==manager"], f"{SILENT}/image",
                       "registry is slow"),
            "nowhere": (["--constraint", "node.labels.disk==ssd"], "shop", "node.labels.disk==ssd"),
            "large": (["--reserve-memory", "4000g"], "shop", "to reserve"),
            "everywhere": (["--mode", "global", "--reserve-memory", "4000g"], "shop",
                           "node h3 cannot run the task"),
            "unhealthy": (["--health-cmd", "false", "--health-interval", "200ms",
                           "--health-retries", "1"], "shop", "health check is failing"),
            "sick": (["--health-cmd", "false"], "shop", "health check has not passed yet"),
            "worse": (["--health-cmd", FAIL_ONCE, "--health-interval", "500ms", "--health-retries",
                       "1000"], "shop", "health check failed 1 of 1000 times"),
            "addressless": (["--network", "small", "--replicas", "9"], "shop", '"small"'),
            "portless": (["--replicas", "2", "--constraint", "node.hostname==h2", "--publish",
                          "published=9999,target=80,mode=host"], "shop", "port 9999 already"),
            "crashing": (["--restart-delay", "1s", "--entrypoint", "false"], "shop", "exit code 1"),
        }
        advice = {
            "missing": "or run `shoal load`", "silent": "to skip the pull, run `shoal load`",
            "nowhere": "change the constraint", "large": "reserve less",
            "everywhere": "reserve less", "unhealthy": "test the command",
            "sick": "reduce --health-interval", "worse": "test the command",
            "addressless": "--subnet-add", "portless": "publish another",
            "crashing": "`shoal service logs ",
        }

        def said(name, reason):
            errors = self.lab.shoal("h1", "service", "ps", "--no-trunc", "--format", "{{.Error}}",
                                    name).stdout
            return next((line for line in errors.splitlines() if reason in line), None)

        pids = [self.containerd.process.pid, *daemons(self.lab, *self.hosts)]
        for name, (flags, image, reason) in cases.items():
            with self.subTest(name):
                self.lab.shoal("h1", "service", "create", "-d", "--name", name, *flags, image,
                               "frontend")
                watch = Stopwatch()
                self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)
                seen = []

                def is_said(name=name, reason=reason, seen=seen):
                    seen.append(said(name, reason))
                    return seen[-1]
                idle = idle_seconds_until(is_said, f"{name} says {reason}", pids)
                self.assertLess(idle, BUSY_SECONDS)
                self.assertLess(watch.seconds(), REASON_SECONDS)
                self.assertIn(advice[name], seen[-1])

    @slow
    def test_a_host_that_is_cut_off_is_asked_no_more(self):
        self.service("web", "--replicas", "4", "--constraint", "node.role==worker", "-p", "8080:80",
                     command=["frontend"])
        self.assertEqual(self.running("web"), ["h2", "h2", "h3", "h3"])
        self.lab("cut", "h3")
        self.addCleanup(self.lab, "heal")
        wait_until(lambda: ("h3", "failed") in [
            (member["Hostname"], member["State"])
            for member in self.lab.json("h1", "status", "--json")["Members"]], "h1 misses h3")
        # Long before the managers have tasks elsewhere.
        for _ in range(40):
            self.fetch("h1")

    @slow
    def test_a_lost_node_s_tasks_are_elsewhere_and_do_not_come_back_twice(self):
        self.service("web", "--replicas", "4", "--constraint", "node.role==worker",
                     command=["frontend"])
        self.assertEqual(self.running("web"), ["h2", "h2", "h3", "h3"])
        self.lab("kill", "h3")
        self.addCleanup(self.lab, "start", "h3", check=False)
        wait_until(lambda: self.running("web") == ["h2"] * 4, "they are on h2", deadline=60)
        self.lab("start", "h3")
        wait_until(lambda: self.lab.shoal("h3", "ps", "-q").stdout == "", "h3 stopped its own")
        self.assertEqual(self.running("web"), ["h2"] * 4)

    def test_a_shorter_heartbeat_replaces_them_sooner(self):
        self.service("web", "--replicas", "2", "--constraint", "node.role==worker",
                     command=["frontend"])
        self.lab.shoal("h1", "update", "--dispatcher-heartbeat", "500ms")
        self.addCleanup(self.lab.shoal, "h1", "update", "--dispatcher-heartbeat", "5s")
        self.lab("kill", "h3")
        self.addCleanup(self.lab, "start", "h3", check=False)
        # With the heartbeat of before it would be three times 5 s.
        idle = idle_seconds_until(
            lambda: self.lab.shoal("h1", "service", "ps", "-f", "desired-state=running", "--format",
                                   "{{.Node}}", "web").stdout.split() == ["h2"] * 2,
            "they are assigned to h2", daemons(self.lab, "h1"))
        self.assertLess(idle, 9)
        wait_until(lambda: self.running("web") == ["h2"] * 2, "they run on h2")


if __name__ == "__main__":
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    main()
