#!/usr/bin/env python3
"""Repair leaves alone what a workload sets on its own interface, with every driver.

ipvlan is left out, because not every kernel has it. It shares this code with macvlan.
"""
import json
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from lab import SOURCE, ClusterTest, main, wait_until
from metrics_test import Scrape, configuration
from workload import Workload

RECONCILERS = ("data_plane", "host_plane")
OWN_MAC = "02:00:00:00:00:77"
# $1 is the interface. $2 and $3 begin the addresses of its IPv4 and IPv6 subnets.
SETTINGS = """set -e
ip address add $2.200/24 dev $1
ip address add $2.201/32 dev $1
sysctl -qw net.ipv6.conf.$1.disable_ipv6=0 net.ipv6.conf.$1.accept_ra=2
ip address add $3::200/64 dev $1 nodad
ip link set $1 mtu 1330 promisc on allmulticast on txqueuelen 77
ip link add link $1 name vrrp.$1 up address 00:00:5e:00:01:33 type macvlan mode private
ip address add $2.202/32 dev vrrp.$1
ip route add 203.0.113.0/24 via $2.9 dev $1 table 7
ip rule add to 203.0.113.0/24 lookup 7
for family in -4 -6; do
  ip $family route show dev $1 proto 83 | while read -r destination rest; do
    case $destination in default) metric=2048 ;; *) metric=0 ;; esac
    ip $family route replace $destination dev $1 metric $metric proto static
  done
done
"""


class OwnSettings(ClusterTest):
    CLEAR = True
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(configuration(cls.enterClassContext(tempfile.TemporaryDirectory())))
        super().setUpClass()

    def local_network(self, name, number, *flags):
        self.lab.shoal("h1", "network", "create", "--subnet", f"10.{number}.0.0/24", "--ipv6",
                       "--subnet", f"fd00:{number}::/64", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)

    def start_plugin(self):
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="shoal-weaver-"))
        plugin = self.lab.start("h1", "python3", "-B", SOURCE / "tests/cluster/programs/weaver.py",
                                "/run/docker/plugins/weaver.sock", directory)
        self.addCleanup(plugin.communicate)
        self.addCleanup(plugin.kill)
        self.assertEqual(plugin.stdout.readline(), "ready\n")

    def add_parent(self):
        self.lab.on("h1", "sh", "-ec", "ip link add nic up type veth peer name cable; "
                    "ip link set cable up")
        self.addCleanup(self.lab.on, "h1", "ip", "link", "del", "nic")

    def set_underlay_mtu(self, mtu):
        self.lab.on("h1", "ip", "link", "set", "eth0", "mtu", mtu)

    def wait_for_mtu(self, workload, mtu):
        wait_until(lambda: workload.link()["mtu"] == mtu, f"{workload.name} has the MTU {mtu}")

    def wait_for_passes(self):
        """The workloads' changes cause at most two of these passes. The others are full."""
        def passes():
            scrape = Scrape(self.lab, "h1")
            return [scrape.value("shoal_reconcile_duration_seconds_count", reconciler=name)
                    for name in RECONCILERS]
        before = passes()
        wait_until(lambda: all(now >= old + 3 for now, old in zip(passes(), before)),
                   "both reconcile loops make further passes")

    def repairs(self):
        return Scrape(self.lab, "h1").value("shoal_reconcile_repairs_total")

    def log_since(self, size=0):
        return Path(self.lab.env("h1")["LOG"]).read_text()[size:]

    @staticmethod
    def settings_of(workload):
        links = json.loads(workload.run("ip", "-j", "address").stdout)
        rest = workload.run("sh", "-c", "ip rule; ip route show table 7; ip route; "
                            "ip -6 route show proto static; ip -6 route show proto 83; "
                            "grep . /proc/sys/net/ipv6/conf/*/accept_ra").stdout
        return rest, [(link["ifindex"], link["ifname"], link["mtu"], link["flags"],
                       sorted(f"{each['local']}/{each['prefixlen']}" for each in link["addr_info"]
                              if each["scope"] == "global")) for link in links]

    def test_settings_stay_and_are_no_repairs(self):
        self.start_plugin()
        self.add_parent()
        self.network("overlay", "--subnet", "10.71.0.0/24", "--subnet", "10.71.1.0/24", "--ipv6",
                     "--subnet", "fd00:71::/64")
        self.local_network("bridged", 72, "-d", "bridge")
        self.local_network("macvlan", 73, "-d", "macvlan", "-o", "parent=nic")
        self.local_network("plugin", 74, "-d", "weaver")
        names = ("overlay", "bridged", "macvlan", "plugin")
        workloads = [Workload(self, "h1", f"on-{name}").attach(name) for name in names]
        gateway = json.loads(workloads[0].run("ip", "-j", "route", "show", "default").stdout)[0]
        self.assertNotEqual(gateway["dev"], workloads[0].ifname())
        repairs, logged = self.repairs(), len(self.log_since())

        for number, workload in enumerate(workloads, 71):
            workload.run("sh", "-c", SETTINGS, "sh", workload.ifname(), f"10.{number}.0",
                         f"fd00:{number}")
        workloads[0].run("sh", "-c", SETTINGS.replace("01:33", "01:34").replace("113", "114"), "sh",
                         gateway["dev"], gateway["gateway"].rpartition(".")[0], "fd00:75")
        # The kernel removes IPv6 from this interface.
        small = Workload(self, "h1", "small").attach("bridged")
        small.run("ip", "link", "set", small.ifname(), "mtu", 1000)
        workloads.append(small)
        chosen = [self.settings_of(each) for each in workloads]
        for (_, links), number in zip(chosen, range(71, 75)):
            self.assertTrue(any(f"10.{number}.0.200/24" in link[4] for link in links), links)

        self.wait_for_passes()
        self.assertEqual(self.repairs(), repairs)
        self.lab("restart", "h1")
        wait_until(lambda: workloads[0].resolve("on-overlay") == [workloads[0].ip4()],
                   "the daemon has adopted its endpoints")
        self.wait_for_passes()
        self.assertEqual([self.settings_of(each) for each in workloads], chosen)
        self.assertEqual(self.repairs(), 0)
        self.assertNotRegex(self.log_since(logged), "repair|cannot reach the desired state")

        for workload in workloads[:4]:
            workload.run("sh", "-ec", f"ip link set {workload.ifname()} address {OWN_MAC}; "
                         f"ip address del {workload.ip6()}/64 dev {workload.ifname()}")
        workloads[0].run("ip", "link", "set", gateway["dev"], "address", OWN_MAC, "down")
        small.run("ip", "link", "set", small.ifname(), "down", "name", "mine", "mtu", 9000)
        wait_until(lambda: "--mac-address" in self.log_since(logged), "the overlay's MAC returns")
        self.wait_for_passes()
        chosen = [self.settings_of(each) for each in workloads]
        self.restart()
        self.assertEqual([self.settings_of(each) for each in workloads], chosen)
        self.assertEqual([each.link()["address"] == OWN_MAC for each in workloads[:4]],
                         [False, True, True, True])
        for workload in workloads[:4]:
            self.assertNotIn(workload.ip6() + "/", workload.run("ip", "address").stdout)
        self.assertRegex(workloads[0].run("ip", "link", "show", gateway["dev"]).stdout,
                         f"(?s)state DOWN.*{OWN_MAC}")
        self.assertRegex(small.run("ip", "link").stdout,
                         r"mine@\S+ <BROADCAST,MULTICAST> mtu 9000")
        self.assertNotIn("cannot reach the desired state", self.log_since(logged))

    def restart(self):
        self.lab("restart", "h1")
        self.wait_for_passes()

    @staticmethod
    def default_routes(workload):
        """Returns the interface of each default route, first of IPv4 and then of IPv6."""
        return [[route["dev"] for route in json.loads(
            workload.run("ip", "-j", family, "route", "show", "default").stdout)]
                for family in ("-4", "-6")]

    def test_a_removed_default_route_never_returns(self):
        self.local_network("first", 72, "-d", "bridge")
        self.local_network("second", 73, "-d", "bridge")
        self.network("net")
        plain, deleter, replacer = workloads = [
            Workload(self, "h1", name).attach("first") for name in ("plain", "deleter", "replacer")]

        def expect(link):
            self.wait_for_passes()
            self.assertEqual([self.default_routes(each) for each in workloads],
                             [[[link], [link]], [[], [link]], [[], []]])

        # The daemon has no time to look between these commands.
        deleter.run("sh", "-ec", "ip route del default; ip link del eth0")
        plain.run("ip", "link", "del", "eth0")
        replacer.run("sh", "-ec", "ip link add tun up type bridge; "
                     "ip route replace default dev tun; ip -6 route replace default dev tun; "
                     "ip link del tun")
        expect("eth0")
        self.lab("kill", "h1")
        for workload in workloads:
            workload.run("ip", "link", "del", "eth0")
        self.lab("start", "h1")
        for workload in workloads:
            workload.attach("second", "--gw-priority", "1")
        expect("eth1")
        for workload in workloads:
            workload.attach("net")
            workload.detach("first")
            workload.detach("second")
        self.assertEqual([self.default_routes(each)[0] for each in workloads], [["gw0"], [], []])

        replacer.detach("net")
        self.assertEqual(self.default_routes(replacer.attach("first")), [["eth0"], ["eth0"]])
        for workload in workloads:
            workload.detach(*workload.endpoints)
        wait_until(lambda: not self.lab.on("h1", "ls", "/run/shoal/interfaces").stdout,
                   "the records end with the endpoints")

    def test_why_tells_a_workloads_change_from_a_fault(self):
        self.local_network("own", 72, "-d", "bridge")
        self.network("net", "--subnet", "10.76.0.0/24")
        for network in ("own", "net"):
            with self.subTest(network):
                self.check_why(network)

    def check_why(self, network):
        client, server = (Workload(self, "h1", f"{name}-{network}").attach(network)
                          for name in ("client", "server"))

        def cause():
            report = self.lab.shoal("h1", "why", client.name, server.ip4(), "--json", check=False)
            return (json.loads(report.stdout)["Cause"] or {}).get("Code")

        server.run("ip", "link", "set", "eth0", "address", OWN_MAC)
        wait_until(lambda: (server.link()["address"] == OWN_MAC) == (network == "own"),
                   "only an overlay restores the MAC")
        client.wait_to_reach(server.ip4())
        self.assertIsNone(cause())
        for workload, change in ((server, "link set eth0 down"), (client, "link set eth0 down"),
                                 (server, "-4 address flush dev eth0")):
            workload.run("ip", *change.split())
            self.assertEqual(cause(), "workload-changed", change)
            self.lab.shoal("h1", "doctor")
            address = workload.ip4()
            workload.detach(network)
            workload.attach(network, "--ip", address)
            self.assertIsNone(cause(), change)

    def test_a_lower_mtu_outlasts_changes_of_the_networks(self):
        self.network("net")
        self.addCleanup(self.set_underlay_mtu, 1500)
        follower, own = (Workload(self, "h1", name).attach("net") for name in ("follower", "own"))
        own.run("ip", "link", "set", own.ifname(), "mtu", 1380)
        report = self.lab.json("h1", "why", "follower", "own", "--json")
        self.assertIn("has lowered its own MTU from 1450 to 1380", json.dumps(report))
        for underlay, restart in ((1400, False), (1500, True), (1350, True), (1500, False)):
            if restart:
                self.lab("kill", "h1")
            self.set_underlay_mtu(underlay)
            if restart:
                self.lab("start", "h1")
            self.wait_for_mtu(follower, underlay - 50)
            self.wait_for_mtu(own, min(underlay - 50, 1380))
        own.run("ip", "link", "set", own.ifname(), "mtu", 9000)
        self.wait_for_mtu(own, 1450)

    def test_why_finds_the_holder_of_a_floating_address(self):
        self.network("net", "--subnet", "10.76.0.0/24", "--aux-address", "vip=10.76.0.200")
        client, holder = (Workload(self, "h1", name).attach("net") for name in ("client", "holder"))
        holder.run("ip", "address", "add", "10.76.0.200/24", "dev", holder.ifname())
        holder.run("busybox", "arping", "-qUc1", "-I", holder.ifname(), "10.76.0.200", check=False)
        wait_until(lambda: "holder on h1" in self.lab.shoal(
            "h1", "why", client.name, "10.76.0.200").stdout, "`why` examines the holder")

    def test_a_macvlan_mtu_that_the_parent_lowered_rises_again(self):
        self.add_parent()
        self.local_network("lan", 73, "-d", "macvlan", "-o", "parent=nic",
                           "-o", "com.docker.network.driver.mtu=1480")
        workload = Workload(self, "h1", "lowered").attach("lan")
        self.lab.on("h1", "ip", "link", "set", "nic", "mtu", 1400)
        wait_until(lambda: "exceeds the MTU 1400" in self.log_since(), "the daemon notices")
        self.lab.on("h1", "ip", "link", "set", "nic", "mtu", 1500)
        self.wait_for_mtu(workload, 1480)


if __name__ == "__main__":
    main()
