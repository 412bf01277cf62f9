#!/usr/bin/env python3
"""A bridge network on a bridge that belongs to the host."""
import json
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import wait_until
from workload import Workload

NAME = "com.docker.network.bridge.name="
# The namespace "vm" is another machine on the bridge. Its port has a high MAC, as with libvirt.
BRIDGE = """
ip link add br0 up type bridge; ip address add 10.44.0.2/24 dev br0
ip link add tap0 up mtu 1400 address fe:ff:00:00:00:01 master br0 type veth \\
  peer name eth0 mtu 1400 netns vm
ip -n vm address add 10.44.0.100/24 dev eth0; ip -n vm link set eth0 up
ip -n vm route add default via 10.44.0.2
"""
STATE = """ip -j address show br0 scope global; cd /proc/sys/net
grep -r . ipv4/conf/br0 ipv6/conf/br0/disable_ipv6 | grep -v /forwarding"""


class HostBridge(ContainerdTest):
    JOIN = False

    def setUp(self):
        self.vm = Workload(self, "h1", "vm")
        self.shell(BRIDGE)
        self.addCleanup(self.shell, "ip link del tap0; ip link del br0")

    def shell(self, script):
        return self.lab.on("h1", "sh", "-ec", script).stdout

    def lan(self, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "-o", NAME + "br0", "--subnet",
                       "10.44.0.0/24", *flags, "lan")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "lan", check=False)

    def connects(self, host, address, port):
        return self.lab.on(host, "socat", "-u", "/dev/null", f"TCP:{address}:{port},"
                           "connect-timeout=1", check=False).returncode == 0

    def test_containers_join_the_lan_and_the_bridge_stays_as_it_is(self):
        outside, own = self.lab.env("h2")["ADDRESS"], self.lab.env("h1")["ADDRESS"]
        wait_until(lambda: '"operstate":"UP"' in self.shell(STATE), "the bridge has a carrier")
        log = Path(self.lab.env("h1")["LOG"])
        before, logged = self.shell(STATE), len(log.read_text())
        self.lan()
        guest = Workload(self, "h1", "guest").attach("lan", "-p", "8080:7")
        guest.serve("echo", 7)
        self.assertEqual(guest.link()["mtu"], 1400)
        self.assertEqual(self.vm.probe(guest.ip4(), 7), "open")
        self.assertEqual(self.vm.probe("10.44.0.2", 8080), "open")
        self.assertTrue(self.connects("h1", guest.ip4(), 7) and self.connects("h2", own, 8080))
        # h2 has no route to the bridge, so only a masqueraded sender gets an answer.
        self.assertTrue(guest.reaches(outside))
        self.assertFalse(self.vm.reaches(outside))
        self.shell("sysctl -w net.ipv4.ip_forward=1")
        self.addCleanup(self.shell, "sysctl -w net.ipv4.ip_forward=0")
        self.assertFalse(self.vm.reaches(outside))
        self.lab.on("h2", "ip", "route", "add", "10.44.0.100", "via", own)
        self.addCleanup(self.lab.on, "h2", "ip", "route", "del", "10.44.0.100")
        self.vm.wait_to_reach(outside)
        self.assertTrue(guest.reaches(outside))
        self.lab("restart", "h1")
        self.assertEqual(self.vm.probe(guest.ip4(), 7), "open")
        self.assertEqual(self.shell(STATE), before)
        self.assertNotIn('network "lan"', self.lab.shoal("h1", "doctor").stdout)
        self.lab.shoal("h1", "why", "guest", outside)
        self.assertNotIn("repair", log.read_text()[logged:])
        guest.detach("lan")
        self.lab.shoal("h1", "network", "rm", "lan")
        self.assertEqual(self.shell(STATE), before)

    def test_the_hosts_address_is_never_allocated(self):
        self.lan("--gateway", "10.44.0.1")
        self.assertEqual(Workload(self, "h1", "guest").attach("lan").ip4(), "10.44.0.3")

    def test_what_cannot_work_is_refused(self):
        def refused(text, *arguments):
            self.assertIn(text, self.lab.shoal("h1", *arguments, check=False).stderr)
        create = ("network", "create", "-d", "bridge", "-o", NAME + "br0")
        refused("name its subnet with --subnet", *create, "lan")
        refused("neither --internal", *create, "--subnet", "10.44.0.0/24", "--internal", "lan")
        self.lan()
        self.import_box()
        refused("cannot be enforced", "run", "--rm", "--network", "lan", "--label",
                "shoal.allow.out=none", "box", "true")

    def import_box(self):
        root_file_system(self.files / f"{self._testMethodName}.tar")
        self.lab.shoal("h1", "import", self.files / f"{self._testMethodName}.tar", "box")

    def test_a_missing_bridge_is_awaited(self):
        def guest_answers():
            found, = json.loads(self.lab.shoal("h1", "inspect", "guest").stdout)
            address = found["NetworkSettings"]["Networks"].get("lan", {}).get("IPAddress")
            return address and self.vm.reaches(address)
        self.lan()
        self.import_box()
        self.lab.shoal("h1", "run", "-d", "--name", "guest", "--restart", "always", "--network",
                       "lan", "box", "sleep", "3600")
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "guest")
        for ended in (False, True):
            pid = self.lab.shoal("h1", "inspect", "-f", "{{.State.Pid}}", "guest").stdout.strip()
            self.lab("stop", "--daemon-only", "h1")
            self.shell("ip link del tap0; ip link del br0" + (f"; kill -9 {pid}" if ended else ""))
            self.lab("start", "h1")
            wait_until(lambda: "br0 does not exist" in self.lab.shoal("h1", "status").stdout,
                       "the status names the bridge")
            self.assertNotIn("br0", self.shell("ip link show type bridge"))
            self.shell(BRIDGE)
            wait_until(guest_answers, "the container is on the new bridge")


if __name__ == "__main__":
    main()
