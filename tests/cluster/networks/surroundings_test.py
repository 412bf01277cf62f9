#!/usr/bin/env python3
"""Shoal's networks take no name server, node, gateway or IPv6 router from their host."""
import json
import re
import unittest
from ipaddress import ip_address, ip_network

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import CLEAR_CLUSTER, SOURCE, ClusterTest, run, wait_until
from workload import Workload


class RoutedNodes(ClusterTest):
    """Each node has a /32 from one of Shoal's pools, and an `onlink` default route to the other."""
    JOIN = False
    ADDRESSES = {"h1": "172.17.5.10", "h2": "10.0.0.10"}
    GATEWAYS = {"h1": "10.0.1.1", "h2": "172.18.0.9"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for host, other in (("h1", "h2"), ("h2", "h1")):
            cls.lab.on(host, "sh", "-ec", f"""
                ip -4 address flush dev eth0; ip address add {cls.ADDRESSES[host]}/32 dev eth0
                ip address add {cls.GATEWAYS[other]}/32 dev lo
                ip route add default via {cls.GATEWAYS[host]} dev eth0 onlink""")
        cls.lab("restart", "h1", "h2")
        cls.lab.shoal("h1", "init", CLEAR_CLUSTER, "--advertise-addr", cls.ADDRESSES["h1"])
        token = cls.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
        cls.lab.shoal("h2", "join", "--token", token, "--advertise-addr", cls.ADDRESSES["h2"],
                      cls.ADDRESSES["h1"])

    def set_name_servers(self, *servers):
        lines = "".join(f"nameserver {server}\n" for server in servers)
        self.lab.on("h2", "sh", "-c", 'printf %s "$0" >/etc/resolv.conf', lines)

    def bridge(self, name, *flags):
        self.lab.shoal("h2", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h2", "network", "rm", name)
        return name

    def interface_to(self, address):
        return json.loads(self.lab.on("h2", "ip", "-j", "route", "get", address).stdout)[0]["dev"]

    def test_automatic_subnets_cover_no_needed_address(self):
        servers = ("172.19.0.53", "10.1.0.53")
        self.addCleanup(self.set_name_servers)
        self.set_name_servers(*servers)
        needed = [*servers, *self.ADDRESSES.values(), *self.GATEWAYS.values()]

        def covered(host, network):
            text = self.lab.shoal(host, "network", "inspect", network).stdout
            subnets = [ip_network(each) for each in re.findall(r'"Subnet": "(.*?)"', text)]
            self.assertTrue(subnets)
            return [each for each in needed if any(ip_address(each) in net for net in subnets)]

        def a_new_overlay_is_clear():
            self.lab.shoal("h1", "network", "create", "-d", "overlay", "trial")
            found = covered("h1", "trial")
            self.lab.shoal("h1", "network", "rm", "trial")
            return not found
        wait_until(a_new_overlay_is_clear, "the leader knows h2's name servers")
        for network in (self.network("shop"), "bridge", self.bridge("own")):
            Workload(self, "h2", f"on-{network}").attach(network)
        for network in ("shop", "bridge", "own", "shoal_gwbridge"):
            self.assertEqual(covered("h2", network), [], network)
        self.assertEqual(self.interface_to(self.ADDRESSES["h1"]), "eth0")
        needed.append("10.0.2.2")  # A server in the next subnet is behind h2's default route.
        self.assertEqual(covered("h2", "shop"), [])

    def test_a_network_in_use_stays_and_gets_a_warning(self):
        def overlaps():
            report = json.loads(self.lab.shoal("h2", "doctor", "--json", check=False).stdout)
            return [each for each in report["Findings"] or [] if each["Code"] == "route-overlap"]
        self.bridge("early")
        client = Workload(self, "h2", "client").attach("early")
        self.addCleanup(self.set_name_servers)
        self.set_name_servers(client.ip4())
        self.assertEqual(overlaps(), [], "a container may be the host's name server")
        server = str(ip_address(client.ip4()) + 51)
        self.set_name_servers(server)
        self.lab("restart", "h2")
        self.assertNotEqual(self.interface_to(server), "eth0")
        found, = wait_until(overlaps, "a finding")
        self.assertIn(f"covers {server}, the address of a name server", found["Summary"])
        self.lab.on("h2", "sh", "-ec", re.search("`(.*?)`", found["Remedy"])[1])
        self.assertEqual(self.interface_to(server), "eth0")
        self.lab.on("h2", "ip", "route", "del", server)
        client.detach("early")
        self.lab.shoal("h2", "network", "rm", "early")
        self.lab.shoal("h2", "network", "create", "-d", "bridge", "early")
        self.assertEqual((self.interface_to(server), overlaps()), ("eth0", []))

    def test_why_names_a_client_that_a_bridge_hides(self):
        def cause(source):
            return json.loads(self.lab.shoal("h2", "why", "--json", source, target,
                                             check=False).stdout)["Cause"]

        def connects():
            return self.lab.on("h1", "socat", "-u", "/dev/null", f"TCP:{target},bind={client},"
                               "connect-timeout=1", check=False).returncode == 0
        client, target = "172.30.0.77", self.ADDRESSES["h2"] + ":7946"
        # With a label, h1 does not report the address as one of its own.
        self.lab.on("h1", "ip", "address", "add", client, "dev", "lo", "label", "lo:1")
        self.addCleanup(self.lab.on, "h1", "ip", "address", "del", f"{client}/32", "dev", "lo")
        self.assertTrue(connects())
        self.bridge("wide", "--subnet", "172.30.0.0/16")
        self.assertFalse(connects())
        self.assertNotIn("ip route", cause("172.30.0.1")["Remedy"], "the bridge has that address")
        self.assertIn(f"covers {client}, the address of a manager",
                      self.lab.shoal("h2", "doctor", "--json", client, check=False).stdout)
        found = cause(client)
        self.assertEqual(found["Code"], "route-overlap")
        self.lab.on("h2", "sh", "-ec", re.search("`(.*?)`", found["Remedy"])[1])
        self.addCleanup(self.lab.on, "h2", "ip", "route", "del", client)
        self.assertTrue(connects())
        self.assertIsNone(cause(client))

    def test_why_names_a_route_that_captures_a_published_endpoint(self):
        def cause():
            return json.loads(self.lab.shoal("h2", "why", "--json", self.ADDRESSES["h1"],
                                             self.ADDRESSES["h2"] + ":8080",
                                             check=False).stdout)["Cause"]
        self.bridge("front", "--subnet", "172.29.0.0/16")
        Workload(self, "h2", "web").attach("front", "-p", "8080:7").serve("echo", 7)
        self.lab.on("h2", "sh", "-ec", "ip link add vpn0 up type veth peer name vpn1; "
                    "ip link set vpn1 up; ip route add 172.29.0.0/24 dev vpn0")
        self.addCleanup(self.lab.on, "h2", "ip", "link", "del", "vpn0")
        found = cause()
        self.assertEqual(found["Code"], "route-overlap")
        self.assertIn("172.29.0.0/24 dev vpn0", found["Evidence"][0])
        self.lab.on("h2", "ip", "route", "del", "172.29.0.0/24")
        self.assertIsNone(cause())


class OneHost(ContainerdTest):
    HOSTS = 1

    def test_later_interfaces_still_accept_router_advertisements(self):
        def accepted(link):
            return self.lab.on("h1", "sysctl", "-b", f"net.ipv6.conf.{link}.accept_ra").stdout
        self.assertEqual(accepted("default"), "1")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "six")
        self.lab.on("h1", "ip", "link", "add", "wan", "link", "eth0", "type", "macvlan")
        self.addCleanup(self.lab.on, "h1", "ip", "link", "del", "wan")
        self.assertEqual(accepted("wan"), "2")
        self.lab.on("h1", "sysctl", "-w", "net.ipv6.conf.wan.accept_ra=1")  # as ifup does
        wait_until(lambda: accepted("wan") == "2", "wan accepts advertisements again")
        self.lab.shoal("h1", "network", "rm", "six")
        self.assertEqual((accepted("default"), accepted("wan")), ("1", "1"))

    def test_a_bridge_has_its_mac_from_the_start(self):
        monitor = self.lab.start("h1", "ip", "-o", "monitor", "link")
        self.addCleanup(monitor.communicate)
        self.addCleanup(monitor.kill)
        wait_until(lambda: "rtnl:ip/" in self.lab.on("h1", "ss", "-f", "netlink", "-a").stdout,
                   "the monitor listens")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "net")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "net")
        _, name, first = re.match(r"(\d+): (br-\w+): .* link/ether (\S+)",
                                  next(line for line in monitor.stdout if ": br-" in line)).groups()
        self.assertIn(first, self.lab.on("h1", "ip", "link", "show", name).stdout)


class InternalService(ContainerdTest):
    def test_a_published_port_gives_no_way_out_unless_a_label_does(self):
        def create(name, *flags):
            self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)
            return self.lab.shoal("h1", "service", "create", "--name", name, "--network", "vault",
                                  "--no-resolve-image", "--constraint", "node.hostname==h1",
                                  "--stop-grace-period", "0s", *flags, "box", "httpd", "-f").stderr

        def reaches(host):
            return self.lab.shoal("h1", "service", "exec", "shop", "nc", "-w", "2",
                                  self.lab.env(host)["ADDRESS"], "7946", "-e", "true",
                                  check=False).returncode == 0
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h1", "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--internal", "vault")
        self.assertNotIn("WARNING", create("shop", "-p", "8080:80"))
        self.assertFalse(reaches("h1") or reaches("h2"))
        self.lab.on("h2", "socat", "-u", "/dev/null", f"TCP:{self.lab.env('h1')['ADDRESS']}:8080")
        other = self.lab.env("h2")["ADDRESS"]
        task = self.lab.shoal("h1", "ps", "--format", "{{.Names}}").stdout.strip()
        self.assertIn("only on internal networks",
                      self.lab.shoal("h1", "why", task, f"{other}:7946", check=False).stdout)

        self.lab.shoal("h1", "service", "update", "--label-add", f"shoal.allow.out={other}", "shop")
        wait_until(lambda: reaches("h2"), "the label opens the way")
        self.assertFalse(reaches("h1"))
        self.lab.shoal("h1", "service", "update", "--label-rm", "shoal.allow.out", "--label-add",
                       "shoal.policy=audit", "shop")
        wait_until(lambda: not reaches("h2"), "an audit opens nothing")


class Needrestart(unittest.TestCase):
    def test_only_shoals_units_are_exempt(self):
        # needrestart evaluates its configuration as Perl, and matches each unit with the keys.
        script = """do shift; my $rules = $nrconf{override_rc};
            for my $unit (@ARGV) { $unit =~ $_ and print "$unit=$rules->{$_} " for keys %$rules }"""
        done = run("perl", "-e", script, SOURCE / "deploy/packaging/needrestart.conf",
                   "shoald.service", "shoal-containers.service", "ssh.service")
        self.assertEqual(done.stdout.split(), ["shoald.service=0", "shoal-containers.service=0"])


if __name__ == "__main__":
    main()
