#!/usr/bin/env python3
"""The way out of overlays: there for who needs one, for nobody else, and of no use between them."""
import json

import search_path  # noqa: F401
from lab import ClusterTest, main, wait_until
from workload import TRAFFIC, Workload, finish

# Tells each caller the address it comes from.
MIRROR = """
import socket, sys
mirror = socket.create_server(("::", int(sys.argv[1])), family=socket.AF_INET6, dualstack_ipv6=True)
print("ready", flush=True)
while True:
    caller, peer = mirror.accept()
    caller.sendall(peer[0].removeprefix("::ffff:").encode())
    caller.close()
"""
ASK = """
import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=5) as mirror:
    print(mirror.recv(64).decode())
"""
MIRROR_PORT, ECHO_PORT = 7777, 7778


class Gwbridge(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for server in (("python3", "-c", MIRROR, MIRROR_PORT),
                       ("python3", "-B", TRAFFIC, "echo", ECHO_PORT)):
            process = cls.lab.start("h2", *server)
            cls.addClassCleanup(process.communicate)
            cls.addClassCleanup(process.kill)
            assert process.stdout.readline() == "ready\n"

    def addresses(self, host):
        """The host's own on the underlay, of both families."""
        shown = json.loads(self.lab.on(host, "ip", "-j", "address", "show", "eth0").stdout)[0]
        return [each["local"] for each in shown["addr_info"] if each["scope"] == "global"]

    def leg(self, workload):
        """The leg's addresses by family; empty without one."""
        links = json.loads(workload.run("ip", "-j", "address").stdout)
        return {each["family"]: each["local"] for link in links if link["ifname"] == "gw0"
                for each in link["addr_info"] if each["scope"] == "global"}

    def ways_out(self, workload):
        """Interfaces of the default routes."""
        return [[route["dev"] for route in
                 json.loads(workload.run("ip", "-j", family, "route", "show", "default").stdout)]
                for family in ("-4", "-6")]

    def links(self, host):
        return sorted(link["ifname"] for link in
                      json.loads(self.lab.on(host, "ip", "-j", "link").stdout))

    def test_out_under_the_hosts_address_and_not_to_each_other(self):
        self.network("shop")
        web = Workload(self, "h1", "web").attach("shop")
        other = Workload(self, "h1", "other").attach("shop")
        for outside, own in zip(self.addresses("h2"), self.addresses("h1"), strict=True):
            seen = web.run("python3", "-c", ASK, outside, MIRROR_PORT).stdout.strip()
            self.assertEqual(seen, own)
        other.serve("echo", 7)
        self.assertEqual(web.probe(other.ip4(), 7), "open")
        gateways = {each["family"]: each["local"] for each in json.loads(self.lab.on(
            "h1", "ip", "-j", "address", "show", "shoal_gwbridge").stdout)[0]["addr_info"]
                    if each["scope"] == "global"}
        for family, address in self.leg(other).items():
            self.assertEqual(web.probe(address, 7), "lost", address)
            # Nor by way of the host.
            bits = 32 if family == "inet" else 128
            web.run("ip", "route", "add", f"{address}/{bits}", "via", gateways[family])
            self.assertEqual(web.probe(address, 7), "lost", address)

        names = [row["Name"] for row in self.lab.json("h1", "network", "ls", "--json")]
        self.assertIn("shoal_gwbridge", names)
        ends = [row["Name"] for row in self.lab.json("h1", "endpoint", "ls", "--json")]
        self.assertEqual(sorted(ends), ["other", "web"])
        self.assertNotIn("shoal_gwbridge", self.links("h2"), "nobody there needs it")

    def answers(self, port, protocol="tcp", host="h2", at=None):
        """Whether an echo is heard at each address of h1."""
        said = [self.lab.on(host, "python3", "-B", TRAFFIC, "say", address, port, protocol,
                            check=False).stdout for address in at or self.addresses("h1")]
        return ['"ok"' in each for each in said]

    def test_ports_of_an_overlays_endpoint_answer_on_its_host(self):
        self.network("shop")
        web = Workload(self, "h1", "web").attach("shop", "-p", "8080:80", "-p", "8080:80/udp",
                                                 "-P", "--expose", "81")
        web.serve("echo", 80)
        self.assertEqual(web.start("python3", "-c", MIRROR, 81).stdout.readline(), "ready\n")
        for protocol in ("tcp", "udp"):
            self.assertEqual(self.answers(8080, protocol), [True, True], protocol)
        self.assertEqual(self.answers(8080, host="h1", at=("127.0.0.1", "::1")), [True, True])
        ports = web.endpoints["shop"]["Ports"]
        (drawn,) = {port.split(":")[-2] for port in ports if port.endswith(":81/tcp")}
        for own, outside in zip(self.addresses("h1"), self.addresses("h2"), strict=True):
            seen = self.lab.on("h2", "python3", "-c", ASK, own, drawn).stdout.strip()
            self.assertEqual(seen, outside)
        self.assertEqual(self.lab.json("h1", "endpoint", "inspect", "web")[0]["Ports"], ports)
        (row,) = self.lab.json("h1", "endpoint", "ls", "shop", "--json")
        self.assertEqual(row["Ports"], ", ".join(ports))
        web.detach("shop")
        self.assertEqual(self.answers(8080), [False, False])

    def test_the_users_own_drop_stands_in_each_family(self):
        self.network("shop")
        Workload(self, "h1", "web").attach("shop", "-p", "8080:80").serve("echo", 80)
        chain = "inet shoal-user forward"
        self.addCleanup(self.lab.on, "h1", "nft", f"flush chain {chain}")
        for family, fares in (("ipv4", ["lost", "open"]), ("ipv6", ["open", "lost"])):
            self.lab.on("h1", "nft",
                        f"flush chain {chain}; add rule {chain} meta nfproto {family} drop")
            said = [self.lab.on("h2", "python3", "-B", TRAFFIC, "probe", address, 8080, 1).stdout
                    for address in self.addresses("h1")]
            self.assertEqual([json.loads(each)["result"] for each in said], fares)

    def test_an_internal_network_leads_nowhere_and_a_bridge_needs_no_other(self):
        self.network("vault", "--internal")
        self.network("shop")
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "front")
        safe = Workload(self, "h1", "safe").attach("vault")
        self.assertEqual(self.ways_out(safe), [[], []])
        safe.attach("shop")
        self.assertEqual(self.ways_out(safe), [["gw0"], ["gw0"]])
        safe.attach("front")
        self.assertEqual(self.ways_out(safe), [[safe.ifname("front")]] * 2)
        self.assertEqual(self.leg(safe), {})
        safe.detach("front")
        wait_until(lambda: self.ways_out(safe) == [["gw0"], ["gw0"]], "the leg is back")
        safe.detach("shop")
        self.assertEqual(self.ways_out(safe), [[], []])

    def test_it_outlives_the_daemon_and_is_adopted(self):
        self.network("shop")
        web = Workload(self, "h1", "web").attach("shop")
        legs, links = self.leg(web), self.links("h1")
        streams = [web.stream(outside, ECHO_PORT) for outside in self.addresses("h2")]
        for stream in streams:
            self.assertEqual(stream.stdout.readline(), "ready\n")
        self.lab("kill", "h1")
        self.lab("start", "h1")
        late = Workload(self, "h1", "late").attach("shop")
        self.assertEqual(self.leg(web), legs)
        late.detach("shop")
        self.assertEqual(self.links("h1"), links)
        for stream in streams:
            stream.terminate()
            self.assertLess(finish(stream)["longest_outage"], 1)


if __name__ == "__main__":
    main()
