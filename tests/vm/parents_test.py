#!/usr/bin/env python3
"""Macvlan and ipvlan upon VLANs and interfaces of machines whose kernel has ipvlan and 802.1q."""
import json

from machines import COMMAND_SECONDS, UP_SECONDS, MachineTest, main, wait_until
from workload import Workload

VLAN = "eth0.42"
MADE_HERE, THERE_BEFORE = "h2", "h1"  # where Shoal makes that link, where it finds one


class Parents(MachineTest):
    def lan(self, host, driver, subnets, *options):
        """A network of that host alone, named lan."""
        flags = [flag for subnet, part in subnets.items()
                 for flag in ("--subnet", subnet, "--ip-range", part or subnet)]
        flags += [flag for option in options for flag in ("-o", option)]
        self.lab.shoal(host, "network", "create", "-d", driver, *flags, "lan")
        self.addCleanup(self.lab.shoal, host, "network", "rm", "lan")

    def endpoint(self, host, name):
        return Workload(self, host, name).attach("lan")

    def reaches(self, source, address):
        answer = self.lab.on(source.host, "nsenter", f"--net={source.netns}", "ping", "-n",
                             "-c", 1, "-W", 3, address, check=False)
        return answer.returncode == 0

    def wait_to_reach(self, source, address):
        wait_until(lambda: self.reaches(source, address), f"{source.name} reaches {address}",
                   COMMAND_SECONDS)

    def links(self, host):
        """What is upon eth0 in the machine's own namespace, by name."""
        shown = json.loads(self.lab.on(host, "ip", "-j", "-d", "link").stdout)
        return {link["ifname"]: link for link in shown if link.get("link") == "eth0"}

    def on_one_vlan(self, driver, mode):
        """Two endpoints of one machine that are kept apart, and one of another machine."""
        self.lab.on(THERE_BEFORE, "ip", "link", "add", "link", "eth0", "name", VLAN, "up",
                    "type", "vlan", "id", 42)
        try:
            self.lan(THERE_BEFORE, driver, {"192.168.42.0/24": "192.168.42.64/26",
                                            "fd42::/64": "fd42::100/120"}, f"parent={VLAN}")
            self.lan(MADE_HERE, driver, {"192.168.42.0/24": "192.168.42.128/26",
                                         "fd42::/64": "fd42::200/120"}, f"parent={VLAN}", mode)
            far = self.endpoint(THERE_BEFORE, "far")
            near, beside = (self.endpoint(MADE_HERE, name) for name in ("near", "beside"))
            made = self.links(MADE_HERE)
            self.assertEqual(made[VLAN]["linkinfo"]["info_data"]["id"], 42)
            with self.lab.frames("icmp or (vlan and icmp)") as frames:
                self.wait_to_reach(near, far.ip4())
            seen = [frame for frame in frames if far.ip4() in frame]
            self.assertTrue(seen, frames)
            self.assertTrue(all("vlan 42," in frame for frame in seen), seen)
            self.wait_to_reach(near, far.ip6())
            self.wait_to_reach(far, beside.ip4())
            self.assertFalse(self.reaches(near, beside.ip4()), mode)

            inside = near.link()
            self.lab("stop", MADE_HERE)
            self.wait_to_reach(near, far.ip4())
            self.lab("start", MADE_HERE)
            self.wait_to_reach(near, far.ip4())
            self.assertEqual((self.links(MADE_HERE), near.link()), (made, inside))

            self.doCleanups()
            wait_until(lambda: not self.links(MADE_HERE), f"{VLAN} is gone", COMMAND_SECONDS)
            self.assertEqual(list(self.links(THERE_BEFORE)), [VLAN])
        finally:
            self.lab.on(THERE_BEFORE, "ip", "link", "del", VLAN)

    def test_ipvlan_on_one_vlan(self):
        self.on_one_vlan("ipvlan", "ipvlan_flag=private")

    def test_macvlan_on_one_vlan(self):
        self.on_one_vlan("macvlan", "macvlan_mode=private")

    def test_ipvlan_l3_is_reached_by_route(self):
        there = {"h1": "h2", "h2": "h1"}
        ends = {}
        for host in there:
            subnet = f"10.42.{host[1:]}.0/24"
            self.lan(host, "ipvlan", {subnet: None}, "parent=eth0", "ipvlan_mode=l3")
            ends[host] = self.endpoint(host, f"on-{host}")
            self.assertEqual(ends[host].link()["linkinfo"]["info_data"]["mode"], "l3")
        self.assertFalse(self.reaches(ends["h1"], ends["h2"].ip4()), "without a route")
        for host, other in there.items():
            route = (f"10.42.{other[1:]}.0/24", "via", self.lab.env(other)["ADDRESS"])
            self.lab.on(host, "ip", "route", "add", *route)
            self.addCleanup(self.lab.on, host, "ip", "route", "del", *route)
        self.wait_to_reach(ends["h1"], ends["h2"].ip4())
        self.wait_to_reach(ends["h2"], ends["h1"].ip4())

    def test_every_mode_on_one_machine(self):
        """The cases of tests/netns that a kernel without ipvlan and 802.1q passes over."""
        done = self.lab.on("h2", "netns_test", "--source=macvlan_test.cc",
                           "--gtest_filter=*Ipvlan*:*Tagged*", check=False, timeout=UP_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertNotIn("SKIPPED", done.stdout)


if __name__ == "__main__":
    main()
