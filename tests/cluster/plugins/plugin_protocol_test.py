#!/usr/bin/env python3
"""The optional parts of libnetwork's plugin protocols, each with a plugin that uses it."""
import json
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE, wait_until
from workload import Workload

PLUGIN = SOURCE / "tests/cluster/programs/scripted_plugin.py"
SOCKET = "/run/docker/plugins/scripted.sock"  # Each host of the lab has its own /run.
DRIVER = ("-d", "scripted")
IPAM = ("--ipam-driver", "scripted")
SUBNET = ("--subnet", "10.88.0.0/24")
MAC_OPTION = "com.docker.network.endpoint.macaddress"


class PluginProtocol(ContainerdTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="shoal-scripted-")
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.answers = {}
        self.script("NetworkDriver.Join", DisableGatewayService=True)
        self.start_plugin()
        self.addCleanup(self.stop_plugin)

    def start_plugin(self):
        (self.directory / "calls").write_text("")
        self.plugin = self.lab.start("h1", "python3", "-B", PLUGIN, SOCKET, self.directory)
        self.assertEqual(self.plugin.stdout.readline(), "ready\n")

    def stop_plugin(self):
        self.plugin.kill()
        self.plugin.communicate(timeout=60)

    def script(self, method, **fields):
        self.answers[method] = fields
        (self.directory / "script").write_text(json.dumps(self.answers))

    def requests(self, method):
        calls = map(json.loads, (self.directory / "calls").read_text().splitlines())
        return [request for name, request in calls if name.endswith("." + method)]

    def create(self, *flags, name="net"):
        self.lab.shoal("h1", "network", "create", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name, check=False)

    def refused(self, message, *arguments):
        done = self.lab.shoal("h1", *arguments, check=False)
        self.assertNotEqual(done.returncode, 0, arguments)
        self.assertIn(message, done.stderr)

    def restart_daemon(self):
        self.lab("kill", "h1")
        self.lab("start", "h1")

    @staticmethod
    def default_routes(workload):
        routes = json.loads(workload.run("ip", "-j", "route", "show", "default").stdout)
        return [(route["dev"], route.get("gateway")) for route in routes]

    @staticmethod
    def interface(workload):
        (link,) = json.loads(workload.run("ip", "-j", "address", "show", "eth0").stdout)
        addresses = [f"{each['local']}/{each['prefixlen']}" for each in link["addr_info"]]
        return link["address"], addresses

    def test_a_refused_port_fails_the_attach(self):
        self.script("NetworkDriver.Join", Gateway="10.88.0.1")
        self.script("NetworkDriver.ProgramExternalConnectivity", Err="port is already allocated")
        self.create(*DRIVER, *SUBNET)
        web = Workload(self, "h1", "web")
        self.refused("port is already allocated",
                     "attach", "net", "--netns", web.netns, "--name", "web", "-p", "8080:80")
        self.assertEqual(self.lab.endpoint_names("h1", "net"), [])
        undone = [len(self.requests(method))
                  for method in ("RevokeExternalConnectivity", "Leave", "DeleteEndpoint")]
        self.assertEqual(undone, [0, 1, 1])
        (port,) = self.requests("Join")[0]["Options"]["com.docker.network.portmap"]
        self.assertEqual(port["HostPort"], 8080)

    def test_a_container_keeps_its_ports_when_it_starts_again(self):
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h1", "import", self.files / "root.tar", "box")
        self.script("NetworkDriver.Join", Gateway="10.88.0.1")
        self.create(*DRIVER, *SUBNET)
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", "web")
        self.lab.shoal("h1", "run", "-d", "--name", "web", "--network", "net", "-p", "8080:80",
                       "box", "sleep", "1000")
        self.lab.shoal("h1", "restart", "-t", "0", "web")
        ports = [[port["HostPort"] for port in each["Options"]["com.docker.network.portmap"]]
                 for each in self.requests("ProgramExternalConnectivity")]
        self.assertEqual(ports, [[8080], [8080]])

    def test_static_default_routes(self):
        self.create(*DRIVER, *SUBNET)
        self.script("NetworkDriver.Join",
                    StaticRoutes=[{"Destination": "0.0.0.0/0", "RouteType": 1}])
        self.assertEqual(self.default_routes(Workload(self, "h1", "direct").attach("net")),
                         [("eth0", None)])
        self.script("NetworkDriver.Join", StaticRoutes=[
            {"Destination": "0.0.0.0/0", "RouteType": 0, "NextHop": "169.254.1.1"},
            {"Destination": "10.99.0.0/16", "RouteType": 0, "NextHop": "169.254.1.1"},
            {"Destination": "169.254.1.1/32", "RouteType": 1}])
        self.assertEqual(self.default_routes(Workload(self, "h1", "routed").attach("net")),
                         [("eth0", "169.254.1.1")])
        self.assertEqual(len(self.requests("ProgramExternalConnectivity")), 2)

    def test_without_a_gateway_the_gwbridge_routes_and_publishes(self):
        self.create(*DRIVER, *SUBNET)
        self.create(*DRIVER, "--internal", name="inner")
        self.assertEqual(self.default_routes(Workload(self, "h1", "opted").attach("net")), [])
        self.script("NetworkDriver.Join")
        self.assertEqual(self.default_routes(Workload(self, "h1", "inner").attach("inner")), [])
        web = Workload(self, "h1", "web").attach("net", "-p", "8080:80")
        web.serve("echo", 80)
        client = Workload(self, "h1", "client").attach("bridge")

        def check():
            self.assertEqual(self.default_routes(web)[0][0], "gw0")
            said = client.traffic("say", self.lab.env("h1")["ADDRESS"], 8080, "tcp")
            self.assertEqual(said["result"], "ok")

        check()
        self.restart_daemon()
        check()
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab.shoal("h1", "leave", "--force")
        check()
        self.assertNotIn("timed out removing", Path(self.lab.env("h1")["LOG"]).read_text())
        web.attach("bridge")
        self.assertEqual([device for device, _ in self.default_routes(web)], ["eth1"])
        web.detach("bridge")
        wait_until(lambda: self.default_routes(web), "the gwbridge takes over again")
        check()
        self.restart_daemon()
        web.detach("net")
        self.assertEqual(web.run("ip", "-o", "link", "show", "type", "veth").stdout, "")
        web.attach("net", "-p", "8080:80")

    def test_the_driver_chooses_addresses_with_null_ipam(self):
        self.create(*DRIVER, "--ipam-driver", "null")
        self.assertEqual(self.requests("CreateNetwork")[0]["IPv4Data"],
                         [{"AddressSpace": "null", "Pool": "0.0.0.0/0"}])
        self.script("NetworkDriver.CreateEndpoint",
                    Interface={"Address": "10.88.0.9/24", "MacAddress": "02:00:00:00:00:09"})
        web = Workload(self, "h1", "web").attach("net")
        self.assertEqual(self.requests("CreateEndpoint")[0]["Interface"],
                         {"Address": "", "AddressIPv6": "", "MacAddress": ""})
        self.restart_daemon()
        self.assertEqual(self.interface(web), ("02:00:00:00:00:09", ["10.88.0.9/24"]))
        self.assertEqual(web.resolve("web"), ["10.88.0.9"])
        other = Workload(self, "h1", "other")
        self.refused("--ip", "attach", "net", "--netns", other.netns, "--name", "other",
                     "--ip", "10.88.0.7")

    def test_an_interface_keeps_its_own_mac_address(self):
        self.create(*DRIVER, *IPAM)
        web = Workload(self, "h1", "web").attach("net")
        self.assertNotIn(MAC_OPTION, self.requests("RequestAddress")[-1]["Options"])
        (shown,) = self.lab.json("h1", "network", "inspect", "net")
        (endpoint,) = shown["Containers"].values()
        self.assertEqual(endpoint["MacAddress"], self.interface(web)[0])

    def test_an_ipam_plugin_may_require_the_mac_address(self):
        self.script("IpamDriver.GetCapabilities", RequiresMACAddress=True)
        self.create(*DRIVER, *IPAM)
        self.restart_daemon()
        mac, _ = self.interface(Workload(self, "h1", "web").attach("net"))
        self.assertEqual(self.requests("RequestAddress")[-1]["Options"], {MAC_OPTION: mac})
        self.assertEqual(self.requests("CreateEndpoint")[0]["Interface"]["MacAddress"], mac)
        self.assertEqual(len(self.requests("RequestPool")), 1, "it did not ask for a replay")

    def test_the_pool_names_the_gateway(self):
        self.script("IpamDriver.RequestPool", Data={"com.docker.network.gateway": "10.88.0.254/24"})
        self.create("-d", "bridge", *IPAM)
        self.assertEqual(self.requests("RequestAddress"), [])
        self.assertEqual(self.default_routes(Workload(self, "h1", "web").attach("net")),
                         [("eth0", "10.88.0.254")])
        self.create("-d", "bridge", *IPAM, "--subnet", "10.89.0.0/24", "--gateway", "10.89.0.7",
                    name="chosen")
        self.assertEqual(self.requests("RequestAddress")[-1]["Address"], "10.89.0.7")

    def test_a_pool_of_all_addresses_gives_host_routes(self):
        self.script("IpamDriver.RequestPool", Pool="0.0.0.0/0",
                    Data={"com.docker.network.gateway": "0.0.0.0/0"})
        self.script("IpamDriver.RequestAddress", Address="192.0.2.9/32")
        self.create(*DRIVER, *IPAM)
        self.assertEqual(self.requests("CreateNetwork")[0]["IPv4Data"], [
            {"AddressSpace": "scripted", "Pool": "0.0.0.0/0", "Gateway": "0.0.0.0/0"}])
        web = Workload(self, "h1", "web").attach("net")
        self.restart_daemon()
        self.assertEqual(self.interface(web)[1], ["192.0.2.9/32"])
        self.assertEqual(self.lab.endpoint_names("h1", "net"), ["web"])

    def test_every_subnet_is_a_pool(self):
        self.create(*DRIVER, *IPAM, "--subnet", "10.88.0.0/30", "--subnet", "10.89.0.0/24")
        addresses = [Workload(self, "h1", name).attach("net").ip4() for name in ("one", "two")]
        self.assertEqual(addresses, ["10.88.0.2", "10.89.0.2"])
        web = Workload(self, "h1", "web")
        self.refused("fd00::9 is not in any subnet",
                     "attach", "net", "--netns", web.netns, "--name", "web", "--ip6", "fd00::9")
        self.assertEqual(web.attach("net", "--ip", "10.89.0.9").ip4(), "10.89.0.9")

    def test_a_driver_may_decline_the_gateway_address(self):
        self.script("NetworkDriver.GetCapabilities", GwAllocChecker=True)
        self.script("NetworkDriver.GwAllocCheck", SkipIPv4=True)
        self.create(*DRIVER, *SUBNET)
        self.create(*DRIVER, *IPAM, "--subnet", "10.89.0.0/24", name="plugged")
        self.create(*DRIVER, "--subnet", "10.90.0.0/24", "--gateway", "10.90.0.7", name="chosen")
        gateways = [each["IPv4Data"][0].get("Gateway") for each in self.requests("CreateNetwork")]
        self.assertEqual(gateways, [None, None, "10.90.0.7/24"])
        self.restart_daemon()
        (shown,) = self.lab.json("h1", "network", "inspect", "net")
        self.assertEqual(shown["IPAM"]["Config"], [{"Subnet": "10.88.0.0/24"}])
        web = Workload(self, "h1", "web").attach("net").attach("plugged")
        self.assertEqual((web.ip4("net"), web.ip4("plugged")), ("10.88.0.1", "10.89.0.1"))

    def test_a_driver_may_give_no_interface(self):
        self.script("NetworkDriver.Join", InterfaceName=None, DisableGatewayService=True)
        self.create(*DRIVER)
        web = Workload(self, "h1", "web").attach("net")
        self.restart_daemon()
        web.detach("net")
        self.assertEqual(len(self.requests("DeleteEndpoint")), 1)
        self.refused("gave no interface",
                     "attach", "net", "--netns", web.netns, "--name", "web", "--ifname", "lan")

    def test_requests_are_replayed_to_a_plugin_that_starts_late(self):
        self.script("IpamDriver.GetCapabilities", RequiresRequestReplay=True)
        self.create("-d", "bridge", *IPAM, *SUBNET, "--aux-address", "router=10.88.0.3")
        web = Workload(self, "h1", "web").attach("net")
        self.stop_plugin()
        self.restart_daemon()
        self.start_plugin()
        late = Workload(self, "h1", "late").attach("net")
        self.assertEqual([each["Address"] for each in self.requests("RequestAddress")],
                         ["10.88.0.1", "10.88.0.3", "10.88.0.2", ""])
        self.assertEqual(late.ip4(), "10.88.0.4")
        web.detach("net")
        late.detach("net")
        self.lab.shoal("h1", "network", "rm", "net")
        released = self.requests("ReleaseAddress") + self.requests("ReleasePool")
        new_id = self.requests("RequestAddress")[0]["PoolID"]
        self.assertEqual([each["PoolID"] for each in released], [new_id] * 5)

    def test_settings_without_an_effect_are_refused(self):
        create = ("network", "create")
        self.refused("needs a subnet", *create, "-d", "bridge", "--ipam-driver", "null", "bad")
        self.refused("--subnet", *create, *DRIVER, "--ipam-driver", "null", *SUBNET, "bad")
        web = Workload(self, "h1", "web")
        self.refused("--gw-priority", "attach", "none", "--netns", web.netns, "--name", "web",
                     "--gw-priority", "1")


if __name__ == "__main__":
    main()
