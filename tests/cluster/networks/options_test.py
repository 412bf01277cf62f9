#!/usr/bin/env python3
"""What Docker's flags ask of endpoints and networks: default route, interface, families."""
import ipaddress
import json

import search_path  # noqa: F401
from lab import ClusterTest, main, wait_until
from workload import TRAFFIC, Workload

SYSCTLS = "com.docker.network.endpoint.sysctls"
IFNAME = "com.docker.network.endpoint.ifname"

# Waits until these addresses are announced: by gratuitous ARP, or an advertisement unasked for.
LISTENER = """
import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.settimeout(30)
print("ready", flush=True)
left = set(sys.argv[1:])
while left:
    frame = wire.recv(2048)
    if frame[12:14] == b"\\x08\\x06" and frame[28:32] == frame[38:42]:
        left.discard(socket.inet_ntoa(frame[28:32]))
    elif frame[12:14] == b"\\x86\\xdd" and frame[54] == 136 and not frame[58] & 0x40:
        left.discard(socket.inet_ntop(socket.AF_INET6, frame[62:78]))
print("heard")
"""


class Options(ClusterTest):
    HOSTS = 1

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)
        return name

    def refused(self, exit_code, part, *arguments):
        done = self.lab.shoal("h1", *arguments, check=False)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        self.assertIn(part, done.stderr)

    def test_ranges_gateways_and_auxiliary_addresses_of_a_bridge(self):
        flags = []
        for family, stem, whole, part in ((4, "10.77.0.", 24, 28), (6, "fd77::", 64, 126)):
            flags += ["--subnet", f"{stem}0/{whole}", "--ip-range", f"{stem}64/{part}",
                      "--gateway", f"{stem}9", "--aux-address", f"printer{family}={stem}64",
                      "--aux-address", f"DefaultGatewayIPv{family}={stem}7"]
        self.bridge("front", "--ipv6", *flags)
        web = Workload(self, "h1", "web").attach("front")
        self.assertEqual((web.ip4(), web.ip6()), ("10.77.0.65", "fd77::65"))
        router = Workload(self, "h1", "router").attach("front")
        for stem, beyond in (("10.77.0.", "192.0.2.1"), ("fd77::", "2001:db8::1")):
            self.assertTrue(web.reaches(f"{stem}9"), "the host")
            # Only the router has what is beyond, and only it answers for the way out.
            web.run("ip", "neigh", "replace", f"{stem}7", "dev", "eth0",
                    "lladdr", router.endpoints["front"]["MacAddress"])
            router.run("ip", "addr", "add", beyond, "dev", "lo")
            web.wait_to_reach(beyond)

    def test_sizes_of_subnets_and_packets_and_the_prefix_of_interfaces(self):
        self.bridge("front", "--ipv6", "--subnet", "0.0.0.0/26", "--subnet", "::/80",
                    "-o", "com.docker.network.driver.mtu=1400",
                    "-o", "com.docker.network.container_iface_prefix=lan")
        web, client = (Workload(self, "h1", name).attach("front") for name in ("web", "client"))
        self.assertEqual(web.link()["ifname"], "lan0")
        subnets = [ipaddress.ip_interface(a).network for a in web.endpoints["front"]["Addresses"]]
        self.assertEqual([subnet.prefixlen for subnet in subnets], [26, 80])
        for subnet in subnets:
            self.assertTrue(client.reaches(subnet[1]), "the gateway is the first address")
        client.assert_mtu(1400, web)

    def test_who_connects_announces_the_addresses_it_asked_for(self):
        Workload(self, "h1", "web").attach("bridge")
        client = Workload(self, "h1", "client")
        for make, name, number in ((self.bridge, "front", 77), (self.network, "shop", 78)):
            make(name, "--ipv6", "--subnet", f"10.{number}.0.0/24", "--subnet", f"fd{number}::/64")
            four, six = f"10.{number}.0.200", f"fd{number}::200"
            client.attach(name)
            self.addCleanup(client.detach, name)
            listener = client.start("python3", "-c", LISTENER, four, six)
            self.assertEqual(listener.stdout.readline(), "ready\n")
            self.lab.shoal("h1", "network", "connect", "--ip", four, "--ip6", six, name, "web")
            self.addCleanup(self.lab.shoal, "h1", "network", "disconnect", name, "web")
            self.assertEqual(listener.stdout.readline(), "heard\n", name)
            for address in (four, six):
                self.assertTrue(client.reaches(address), address)

    def test_a_name_on_both_is_the_overlays_before_the_bridges(self):
        self.bridge("front", "--ipv6")
        self.network("shop.eu", "--ipv6")
        web, client = (Workload(self, "h1", name).attach("front").attach("shop.eu")
                       for name in ("web.one", "client"))
        for name, network in (("web.one", "shop.eu"), ("web.one.shop.eu", "shop.eu"),
                              ("web.one.front", "front")):
            client.wait_for_name(name, [web.ip4(network)])
            self.assertEqual(client.resolve(name, "AAAA"), [web.ip6(network)], name)

    def test_the_default_route_follows_the_priority(self):
        for name in ("front", "back", "side"):
            self.bridge(name, "--ipv6")
        web = Workload(self, "h1", "web").attach("front").attach("back", "--gw-priority", "5")

        def ways():
            return [web.run("ip", "-j", family, "route", "show", "default").stdout
                    for family in ("-4", "-6")]

        def assert_way(network):
            for text in ways():
                (route,) = json.loads(text)
                self.assertEqual(route["dev"], web.ifname(network), text)

        assert_way("back")
        self.lab.shoal("h1", "network", "connect", "--gw-priority", "7", "side", "web")
        (route,) = json.loads(ways()[0])
        self.assertEqual(route["dev"], "eth2")
        self.lab("kill", "h1")
        self.lab("start", "h1")
        self.lab.shoal("h1", "network", "disconnect", "-f", "side", "web")
        assert_way("back")
        web.detach("back")
        assert_way("front")

    def test_the_priority_decides_between_an_overlay_and_a_bridge(self):
        self.bridge("front")
        self.network("shop")
        web = Workload(self, "h1", "web").attach("shop", "--gw-priority", "9")

        def way():
            (route,) = json.loads(web.run("ip", "-j", "route", "show", "default").stdout)
            return route["dev"]

        self.assertEqual(way(), "gw0")
        web.attach("front", "--gw-priority", "-1")
        self.assertEqual(way(), "gw0")
        web.detach("front")
        web.attach("front", "--gw-priority", "9")
        self.assertEqual(way(), web.ifname("front"))
        web.detach("front")
        self.assertEqual(way(), "gw0")

    def test_an_interface_is_as_its_endpoint_asks(self):
        self.bridge("front")
        self.network("shop")
        for network in ("front", "shop"):
            web = Workload(self, "h1", f"{network}-web")
            wanted = "net.ipv4.conf.IFNAME.log_martians=1,net.ipv4.neigh.IFNAME.gc_stale_time=77"
            web.attach(network, "--driver-opt", f"{IFNAME}=lan0",
                       "--driver-opt", f"{SYSCTLS}={wanted}")
            self.assertEqual(web.ifname(network), "lan0")
            told = web.run("sysctl", "-n", "net.ipv4.conf.lan0.log_martians",
                           "net.ipv4.neigh.lan0.gc_stale_time", "net.ipv4.conf.lo.log_martians")
            self.assertEqual(told.stdout.split(), ["1", "77", "0"], network)
            attach = ("attach", network, "--netns", web.netns, "--name", "x", "--driver-opt")
            self.refused(2, "IFNAME", *attach, f"{SYSCTLS}=net.ipv4.ip_forward=1")

    def test_link_local_addresses_are_there_and_stay(self):
        self.bridge("front")
        self.bridge("back")
        web = Workload(self, "h1", "web").attach("front", "--link-local-ip", "fe80::8:8")
        client = Workload(self, "h1", "client").attach("back", "--link-local-ip", "169.254.7.9",
                                                       "--link-local-ip", "fe80::7:9")
        connect = ("network", "connect", "--link-local-ip")
        self.refused(2, "169.253.7.7 is not a link-local address", *connect, "169.253.7.7", "back",
                     "web")
        self.lab.shoal("h1", *connect, "169.254.7.7", "--link-local-ip", "fe80::7:7", "back", "web")
        self.addCleanup(self.lab.shoal, "h1", "network", "disconnect", "back", "web")

        def reached():
            return [client.probe("169.254.7.7"), client.probe("fe80::7:7%eth0")]

        self.assertEqual(reached(), ["refused", "refused"])
        self.assertNotIn("169.254.7.7", client.resolve("web"), "names are for given addresses")
        shown = {each["Network"]: each["LinkLocalIPs"]
                 for name in self.lab.shoal("h1", "endpoint", "ls", "-q").stdout.split()
                 for each in self.lab.json("h1", "endpoint", "inspect", name)
                 if each["Name"] == "web"}
        self.assertEqual(shown, {"front": ["fe80::8:8"], "back": ["169.254.7.7", "fe80::7:7"]})
        self.lab("kill", "h1")
        web.run("ip", "link", "del", "eth1")
        self.lab("start", "h1")
        wait_until(lambda: reached() == ["refused", "refused"], "the addresses are back")

    def test_link_local_addresses_on_two_networks(self):
        """One link is 169.254.0.0/16 in a namespace, the one attached first, as in Docker's."""
        networks = [self.bridge("front"), self.bridge("back")]
        web = Workload(self, "h1", "web")
        seen = {}
        for number, name in enumerate(networks, 1):
            web.attach(name, "--link-local-ip", f"169.254.{number}.1",
                       "--link-local-ip", f"fe80::{number}:1")
            client = Workload(self, "h1", f"{name}-client")
            client.attach(name, "--link-local-ip", f"169.254.{number}.2",
                          "--link-local-ip", f"fe80::{number}:2")
            seen[name] = [client.probe(address) for address in (
                f"169.254.{number}.1", f"fe80::{number}:1%eth0", web.ip4(name))]
        self.assertEqual(seen, {"front": ["refused"] * 3, "back": ["lost", "refused", "refused"]})

    def test_a_network_without_ipv4_has_names_ports_and_a_way_out(self):
        self.bridge("six", "--ipv4=false", "--ipv6")
        web = Workload(self, "h1", "web").attach("six", "-p", "8080:80")
        client = Workload(self, "h1", "client").attach("six")
        web.serve("echo", 80)
        self.assertEqual(client.resolve("web", "AAAA"), [web.ip6()])
        self.assertEqual(client.resolve("web"), [])
        self.assertEqual(client.traffic("say", "web", 80, "tcp")["result"], "ok")
        self.assertEqual(client.run("ip", "-4", "-o", "addr", "show", "dev", "eth0").stdout, "")
        said = self.lab.on("h1", "python3", "-B", TRAFFIC, "say", "::1", 8080, "tcp")
        self.assertEqual(json.loads(said.stdout)["result"], "ok")
        (shown,) = self.lab.json("h1", "network", "inspect", "six")
        self.assertEqual((shown["EnableIPv4"], shown["EnableIPv6"]), (False, True))
        create = ("network", "create", "--ipv4=false")
        self.refused(2, "--ipv6", *create, "-d", "bridge", "none-at-all")
        self.refused(2, "cannot be disabled", *create, "--ipv6", "-d", "overlay", "x")

    def test_an_auxiliary_address_of_an_overlay_is_never_given(self):
        self.network("shop", "--subnet", "10.99.0.0/29", "--aux-address", "router=10.99.0.2")
        ends = [Workload(self, "h1", name).attach("shop") for name in ("a", "b", "c", "d")]
        self.assertEqual({end.ip4() for end in ends}, {f"10.99.0.{i}" for i in (3, 4, 5, 6)})
        late = Workload(self, "h1", "late")
        self.refused(2, "router", "attach", "shop", "--netns", late.netns, "--name", "late",
                     "--ip", "10.99.0.2")
        (shown,) = self.lab.json("h1", "network", "inspect", "shop")
        self.assertEqual(shown["IPAM"]["Config"][0]["AuxiliaryAddresses"], {"router": "10.99.0.2"})

    def test_networks_by_age_and_by_use(self):
        self.bridge("used")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "spare")
        Workload(self, "h1", "web").attach("used")

        def names(*filters):
            flags = [word for each in filters for word in ("--filter", each)]
            listed = self.lab.shoal("h1", "network", "ls", "--format", "{{.Name}}", *flags)
            return sorted(set(listed.stdout.split()) & {"used", "spare"})

        self.assertEqual(names("dangling=true"), ["spare"])
        self.assertEqual(names("dangling=false"), ["used"])
        self.assertEqual(names("until=24h"), [])
        self.assertEqual(names("until=2100-01-01"), ["spare", "used"])
        self.refused(2, "soon", "network", "ls", "--filter", "until=soon")
        prune = ("network", "prune", "-f", "--filter")
        self.assertEqual(self.lab.shoal("h1", *prune, "until=24h").stdout, "")
        self.assertIn("spare", self.lab.shoal("h1", *prune, "until=0s").stdout)


if __name__ == "__main__":
    main()
