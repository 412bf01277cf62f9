#!/usr/bin/env python3
"""The spoof check with ESP, routers, services, a user's own ports, and a kernel that refuses it."""
import subprocess

import search_path  # noqa: F401
from forge import frame, udp4
from lab import SOURCE, main, wait_until
from spoofing_test import TABLE, SpoofingTest
from workload import Workload


def probe_mac(node):
    """Computes the same as worker/overlay/paths/probe_target.h."""
    number = 0xcbf29ce484222325
    for byte in node.encode():
        number = (number ^ byte) * 0x100000001b3 % 2**64
    return (b"\xfe" + number.to_bytes(8, "little")[1:6]).hex(":")


class Spoofing(SpoofingTest):
    def test_an_overlay_with_esp(self):
        if "esp" not in self.lab.json("h1", "node", "inspect", "h1")[0]["Description"]["Features"]:
            self.skipTest("the kernel has no ESP")
        self.assert_flood_is_contained("-o", "encrypted", "-o", "encryption=esp")

    def test_vips_and_probe_macs(self):
        sender, near, _ = self.trio()
        self.lab.shoal("h1", "service", "create", "-d", "--name", "shop", "--replicas", "0",
                       "--no-resolve-image", "--network", "lan", "unused")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "shop")
        service = self.lab.json("h1", "service", "inspect", "shop")[0]
        vip = service["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
        wait_until(lambda: not self.passes(sender, near, vip), "the VIP is protected")
        nodes = [self.lab.json(host, "status", "--json")["Node"]["ID"] for host in self.hosts]
        frames = {node: frame(near.link()["address"], probe_mac(node),
                              *udp4(sender.ip4(), near.ip4(), "probe")) for node in nodes}
        self.assertEqual(self.arrivals(sender, near, frames), [])

    def test_a_router_joins_an_overlay_and_a_bridge_without_nat(self):
        self.bridge("site")
        router, _, remote = self.trio()
        router.attach("site")
        client = Workload(self, "h1", "client").attach("site")
        router.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        client.run("ip", "route", "add", remote.ip4(), "via", router.ip4("site"))
        remote.run("ip", "route", "add", client.ip4(), "via", router.ip4("lan"))
        client.wait_to_reach(remote.ip4())
        self.assertNotIn("Dropped:", self.lab.shoal("h1", "status").stdout)

    def test_a_port_that_the_user_added_is_not_checked(self):
        self.bridge("local", "-o", "com.docker.network.bridge.name=guarded")
        near = Workload(self, "h1", "near").attach("local")
        guest = Workload(self, "h1", "guest")
        self.lab.on("h1", "sh", "-ec", "ip link add own type veth peer eth0 netns guest\n"
                    "ip link set own master guarded up; ip -n guest link set eth0 up")
        guest.ifname = lambda network=None: "eth0"
        wait_until(lambda: "forwarding" in self.lab.on("h1", "bridge", "link", "show", "dev",
                                                       "own").stdout, "the port forwards")
        self.assertTrue(self.passes(guest, near, near.ip4()))

    def test_endpoints_change_only_elements_and_leave_none(self):
        def listed():
            return self.lab.on("h1", "nft", "--handle", "list table", TABLE).stdout
        self.bridge("local")
        before = listed()
        visitor = Workload(self, "h1", "visitor").attach("local")
        self.assertIn(visitor.ip4(), listed())
        visitor.detach("local")
        wait_until(lambda: listed() == before, "the table is as before, with the same handles")

    def test_networks_work_with_a_warning_if_the_kernel_refuses_the_table(self):
        self.bridge("local")
        # Only its owner can change such a table, which vanishes when that process ends.
        with subprocess.Popen(self.lab.command("h1", "nft", "-i"), stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, text=True, env=self.lab.environment,
                              cwd=SOURCE) as owner:
            print(f"delete table {TABLE}; add table {TABLE} {{ flags owner; }}", file=owner.stdin,
                  flush=True)
            wait_until(lambda: "spoof-check-unavailable" in self.lab.shoal("h1", "status").stdout,
                       "the node warns")
            sender, near = (Workload(self, "h1", name).attach("local") for name in "ab")
            sender.wait_to_reach(near.ip4())
        wait_until(lambda: "spoof-check-unavailable" not in self.lab.shoal("h1", "status").stdout,
                   "a retry succeeds", deadline=120)
        self.assertFalse(self.passes(sender, near, near.ip4()))


if __name__ == "__main__":
    main()
