#!/usr/bin/env python3
"""The same attach options give the same result and the same `inspect` on every driver."""
import json

import search_path  # noqa: F401
from lab import ClusterTest, main
from workload import Workload

# Both networks use the same host numbers, so "{net}" stands for the rest of an address.
SUBNETS = {"overlay": "10.61.0", "bridge": "10.62.0"}
IFNAME = "com.docker.network.endpoint.ifname"
SYSCTLS = "com.docker.network.endpoint.sysctls"
INVALID, EXISTS = 2, 4

# Each case is the options of an attach and the exit code that it must have.
OPTIONS = [
    ("", 0),
    ("--alias www --alias shop.example", 0),
    ("--ifname lan0", 0),
    ("--gw-priority 7", 0),
    ("--gw-priority -7", 0),
    ("-p 18080:80 -p 127.0.0.1:18053:53/udp", 0),
    ("--link-local-ip 169.254.7.7", 0),
    (f"--driver-opt {IFNAME}=lan1 --driver-opt {SYSCTLS}=net.ipv4.conf.IFNAME.log_martians=1", 0),
    ("--hostname box --dns 192.0.2.53 --dns-search corp.example --add-host db:192.0.2.9", 0),
    ("--ifname lo", EXISTS),
    ("--ifname a/b", INVALID),
    ("--alias a..b", INVALID),
    ("--driver-opt nosuch=1", 0),
    (f"--ifname lan0 --driver-opt {IFNAME}=lan1", INVALID),
    ("--link-local-ip 192.0.2.1", INVALID),
    ("-p 80:80:80:80", INVALID),
]

FIRST = "--ip {net}.200 --alias www --gw-priority 3 --hostname box"
# Each case is the options of a second attach after FIRST and the exit code that it must have.
REPEATS = [
    (FIRST, 0),
    (FIRST + " --ifname eth0", 0),
    ("--gw-priority 3", 0),
    ("", EXISTS),
    (FIRST.replace("priority 3", "priority 4"), EXISTS),
    (FIRST.replace(".200", ".201"), EXISTS),
    (FIRST.replace("www", "w3"), EXISTS),
    (FIRST.replace("box", "crate"), EXISTS),
    (FIRST + " --ifname lan0", EXISTS),
    (FIRST + " -p 18080:80", EXISTS),
    (FIRST + " --link-local-ip 169.254.7.7", EXISTS),
    (FIRST + f" --driver-opt {SYSCTLS}=net.ipv4.conf.IFNAME.log_martians=1", EXISTS),
]

# These fields of `endpoint inspect` identify the endpoint or its network.
IDENTITY = ("ID", "NetworkID", "Network", "NodeID", "MacAddress", "CreatedAt", "Version")


class Drivers(ClusterTest):
    def setUp(self):
        self.network("overlay-net", "--subnet", SUBNETS["overlay"] + ".0/24")
        self.bridge("bridge-net", "--subnet", SUBNETS["bridge"] + ".0/24")
        self.bridge("other")
        self.web = Workload(self, "h1", "web")

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)

    def attach(self, driver, options):
        done = self.lab.shoal("h1", "attach", f"{driver}-net", "--netns", self.web.netns, "--name",
                              "web", "--json", *options.format(net=SUBNETS[driver]).split(),
                              check=False)
        if done.returncode == 0:
            self.web.endpoints[f"{driver}-net"] = json.loads(done.stdout)
        return done

    def observe(self, driver):
        """Returns what `inspect` and the namespace show, without what identifies the network."""
        network = f"{driver}-net"
        (shown,) = self.lab.json("h1", "endpoint", "inspect", "web")
        for field in IDENTITY:
            del shown[field]
        # Overlay ports are published on the gateway bridge, which always has IPv6.
        shown["Ports"] = [port for port in shown["Ports"] if not port.startswith("[")]
        ifname = self.web.ifname(network)
        (link,) = json.loads(self.web.run("ip", "-j", "-4", "addr", "show", ifname).stdout)
        martians = self.web.run("cat", f"/proc/sys/net/ipv4/conf/{ifname}/log_martians").stdout
        seen = {"inspect": shown, "ifname": ifname, "log_martians": martians,
                "addresses": sorted(address["local"] for address in link["addr_info"]),
                "names": {name: self.web.resolve(name) for name in ("web", *shown["Aliases"])}}
        return json.loads(json.dumps(seen).replace(SUBNETS[driver], "{net}"))

    def test_the_same_options_have_the_same_result(self):
        for number, (options, exit_code) in enumerate(OPTIONS, start=10):
            with self.subTest(options=options):
                results = []
                for driver in SUBNETS:
                    done = self.attach(driver, f"--ip {{net}}.{number} {options}")
                    attached = done.returncode == 0
                    try:
                        results.append(self.observe(driver) if attached else done.stderr)
                    finally:
                        if attached:
                            self.web.detach(f"{driver}-net")
                    self.assertEqual(done.returncode, exit_code, f"{driver}: {done.stderr}")
                    self.assertEqual(self.lab.endpoint_names("h1", f"{driver}-net"), [])
                self.assertEqual(*results)
                if exit_code == 0:
                    self.assertEqual(results[0]["names"]["web"], [f"{{net}}.{number}"])

    def test_a_repeated_attach_has_the_same_result(self):
        for driver in SUBNETS:
            first = self.attach(driver, FIRST)
            self.assertEqual(first.returncode, 0, first.stderr)
            before = self.observe(driver)
            self.lab("restart", "h1")
            for options, exit_code in REPEATS:
                with self.subTest(driver=driver, options=options):
                    done = self.attach(driver, options)
                    self.assertEqual(done.returncode, exit_code, done.stderr)
                    if exit_code == 0:
                        self.assertEqual(done.stdout, first.stdout)
            self.assertEqual(self.observe(driver), before)
            self.web.detach(f"{driver}-net")

    def default_routes(self):
        routes = json.loads(self.web.run("ip", "-j", "route", "show", "default").stdout)
        return [route["dev"] for route in routes]

    def test_the_gateway_priority_has_the_same_effect(self):
        self.web.attach("other", "--gw-priority", "5", "--ifname", "other0")
        # An overlay's default route uses the gateway bridge.
        for driver, ifname in (("overlay", "gw0"), ("bridge", "eth0")):
            for priority, winner in ((4, "other0"), (5, "other0"), (6, ifname)):
                with self.subTest(driver=driver, priority=priority):
                    self.web.attach(f"{driver}-net", "--gw-priority", priority)
                    routes = [self.default_routes()]
                    self.lab("kill", "h1")
                    self.lab("start", "h1")
                    routes.append(self.default_routes())
                    self.web.detach(f"{driver}-net")
                    routes.append(self.default_routes())
                    self.assertEqual(routes, [[winner], [winner], ["other0"]])

    def test_published_ports_work_whichever_network_has_the_default_route(self):
        self.web.serve("echo", 7)
        address = self.lab.env("h1")["ADDRESS"]
        for overlay, bridge in ((1, 0), (0, 1)):
            self.web.attach("overlay-net", "--gw-priority", overlay, "-p", "18001:7")
            self.web.attach("bridge-net", "--gw-priority", bridge, "-p", "18002:7")
            for port in (18001, 18002):
                with self.subTest(overlay=overlay, bridge=bridge, port=port):
                    self.lab.on("h2", "python3", "-c", "import socket; "
                                f"socket.create_connection(('{address}', {port}), 3)")
            self.web.detach("overlay-net")
            self.web.detach("bridge-net")


if __name__ == "__main__":
    main()
