#!/usr/bin/env python3
"""dockerd's containers and tasks keep their own settings, and get all of an overlay."""
import json
import time
from pathlib import Path

import search_path  # noqa: F401
from lab import wait_until
from libnetwork_test import PluginTest, main
from shop import ShopTest
from workload import Workload


class HandedOver(PluginTest):
    CLEAR = True

    def mtu_of(self, container):
        return int(self.d1("exec", container, "cat", "/sys/class/net/eth0/mtu").stdout)

    def why(self, *words):
        """Waits until `why` finds no fault, and returns its hops by name."""
        report = wait_until(lambda: self.lab.json("h1", "why", *words, "--json"), f"why {words}")
        self.assertTrue(report["Reachable"], json.dumps(report))
        return {hop["Name"]: hop for hop in report["Hops"]}

    def test_other_subnets_ipv6_and_the_mtu(self):
        # Docker's network has no --ipv6.
        self.shared("wide", "--subnet", "10.77.0.0/24", "--subnet", "10.77.1.0/24", "--ipv6",
                    "--subnet", "fd77::/64", "--subnet", "fd77:1::/64")
        far = Workload(self, "h2", "far").attach("wide", "--ip", "10.77.1.9", "--ip6", "fd77:1::9")
        log = Path(self.lab.env("h1")["LOG"])
        logged = len(log.read_text())
        routes = self.d1("run", "--rm", "--network", "wide", "box", "ip", "route").stdout
        self.assertIn("10.77.1.0/24 dev eth0", routes, "the route is there before the process")
        for name in ("follower", "own"):
            self.serve(self.d1, name, "wide", "--cap-add", "NET_ADMIN")
        for address in (far.ip4(), far.ip6()):
            wait_until(lambda: self.d1("exec", "own", "ping", "-c1", "-W1", address),
                       f"the container reaches {address}")
        self.d1("exec", "own", "sh", "-ec",
                "ip link set eth0 mtu 1380; ip address add 10.77.0.200/24 dev eth0")
        for source, destination in (("far", "follower:80"), ("follower", "far")):
            hops = self.why(source, destination)
            self.assertEqual([hops[name]["Result"] for name in ("bridge", "fdb")], ["passed"] * 2)
        self.assertIn("from 1450 to 1380", self.why("far", "own:80")["workload mtu"]["Detail"])
        self.assertNotRegex(log.read_text()[logged:], 'object="endpoint|cannot reach the desired')

        self.addCleanup(self.lab.on, "h1", "ip", "link", "set", "eth0", "mtu", 1500)
        for underlay, expected in ((1400, [1350, 1350]), (1500, [1450, 1380])):
            self.lab.on("h1", "ip", "link", "set", "eth0", "mtu", underlay)
            wait_until(lambda: [self.mtu_of("follower"), self.mtu_of("own")] == expected,
                       f"the containers have the MTUs {expected}")
            self.lab("restart", "h1")
        self.assertIn("10.77.0.200", self.d1("exec", "own", "ip", "address").stdout)

    def test_why_follows_a_floating_address_to_a_container_on_another_host(self):
        self.shared("lan", "--subnet", "10.78.0.0/24", "--aux-address", "vip=10.78.0.200")
        Workload(self, "h1", "client").attach("lan")
        self.serve(self.d2, "holder", "lan", "--cap-add", "NET_ADMIN")
        self.d2("exec", "holder", "sh", "-c",
                "ip address add 10.78.0.200/24 dev eth0 && arping -qUc1 -I eth0 10.78.0.200; true")
        hops = self.why("client", "10.78.0.200:80")
        self.assertEqual((hops["listener"]["Node"], hops["listener"]["Result"]), ("h2", "passed"))


class PublishedTask(ShopTest):
    HOSTS = 1

    def test_an_mtu_without_ipv6_keeps_the_routing_mesh(self):
        script = ("for link in /sys/class/net/eth*; do ip link set ${link##*/} mtu 1200; done; "
                  "mkdir -p /srv; cat /sys/class/net/eth0/mtu >/srv/index.html; "
                  "exec httpd -f -p 80 -h /srv")
        self.service("narrow", "--cap-add", "NET_ADMIN", "--publish", "8080:80", "--entrypoint",
                     "sh", "--stop-grace-period", "0s", command=("-c", script))
        wait_until(lambda: self.fetch("h1") == "1200\n", "the task answers")
        task = self.lab.shoal("h1", "ps", "-q").stdout.strip()
        pid = self.lab.shoal("h1", "inspect", "-f", "{{.State.Pid}}", task).stdout.strip()
        log = Path(self.lab.env("h1")["LOG"])
        # The second repair proves that the pass of the first one has ended.
        for count in (1, 2):
            wait_until(lambda: self.lab.on("h1", "nsenter", "-n", "-t", pid, "nft", "delete",
                                           "table", "inet", "shoal-ingress"), "the table exists")
            wait_until(lambda: log.read_text().count("restored return path") >= count,
                       "the daemon sets up the return path again")
        wait_until(lambda: self.fetch("h1") == "1200\n", "the task still answers")
        self.assertNotIn("cannot reach the desired state", log.read_text())

    def test_a_tasks_changes_stay_and_raise_no_warning(self):
        self.service("changed", "--cap-add", "NET_ADMIN", "--publish", "8081:80", "--entrypoint",
                     "sh", "--stop-grace-period", "0s", command=("-c", "exec sleep 999"))
        task = wait_until(lambda: self.lab.shoal("h1", "ps", "-q", "-f", "name=changed").stdout,
                          "the task runs").strip()
        log = Path(self.lab.env("h1")["LOG"])

        def inside(command):
            return self.lab.shoal("h1", "exec", task, "sh", "-ec", command).stdout

        changes = ("ip route del default", "ip address flush dev eth0", "ip link set eth0 down")
        for change in changes:
            inside(change)
            before, logged = inside("ip -4 address; ip route"), len(log.read_text())
            self.lab("restart", "h1")
            time.sleep(6)  # All reconcile loops make a full pass in this time.
            self.assertEqual(inside("ip -4 address; ip route"), before, change)
            self.assertNotRegex(log.read_text()[logged:], "cannot (reach|configure)", change)
        self.assertNotRegex(before, "default|eth0.*,UP")


if __name__ == "__main__":
    main()
