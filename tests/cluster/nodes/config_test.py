#!/usr/bin/env python3
"""The configuration file: what is wrong is said, what is right works, SIGHUP reads it anew."""
import ipaddress
import os
import signal
import subprocess
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from gwbridge_test import ASK, MIRROR, MIRROR_PORT
from lab import ClusterTest, main, run, wait_until
from names_test import UPSTREAM
from web import Outside
from workload import TRAFFIC, Workload


class Configuration(ClusterTest):
    HOSTS = 1
    JOIN = False

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.file = Path(directory.name) / "shoald.toml"
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        self.log = Path(directory.name) / "log"

    def check(self, text, suffix=".toml", flags=()):
        file = self.file.with_suffix(suffix)
        file.write_text(text)
        return self.lab.on("h1", "shoald", "--check-config", "--config-file", file, *flags,
                           check=False)

    def start(self, text):
        self.file.write_text(text)
        self.start_by("sh", "-c", f"exec shoald --config-file {self.file} 2>{self.log}")

    def start_by(self, *command):
        daemon = self.lab.start("h1", *command)
        self.addCleanup(daemon.communicate)
        self.addCleanup(lambda: os.kill(self.pid(), signal.SIGTERM))
        wait_until(lambda: self.lab.shoal("h1", "status", check=False).returncode == 0, "a daemon")

    def pid(self):
        return int((Path(self.lab.env("h1")["STATE_DIR"]) / "lock").read_text().split()[0])

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)

    def subnet(self, name):
        self.bridge(name)
        network, = self.lab.json("h1", "network", "inspect", name)
        return network["IPAM"]["Config"][0]["Subnet"]

    def test_what_is_wrong_is_said_and_nothing_starts(self):
        self.assertIn("configuration OK", self.check("log-level = 'debug'").stdout)
        for text, said in (("\nlog-levle = 'debug'",
                            'line 2: "log-levle": unknown key; did you mean "log-level"?'),
                           ("dns = ['here']", "not an IP address"),
                           ("default-address-pools = [{base='10.0.0.0/8', size=4}]", "8 to 30"),
                           ("dns = [", "line 1")):
            wrong = self.check(text)
            self.assertEqual(wrong.returncode, 1, text)
            self.assertIn(said, wrong.stderr)
            self.assertIn(str(self.file), wrong.stderr)
        both = self.check("log-level = 'info'", flags=("--log-level", "warn"))
        self.assertEqual(both.returncode, 1)
        self.assertIn("both as a flag and in the configuration file", both.stderr)
        docker = self.check('{"storage-driver": "overlay2", "dns": ["9.9.9.9"]}', ".json")
        self.assertIn("configuration OK", self.check("{}", ".JSON").stdout)
        self.assertEqual(docker.returncode, 0, docker.stderr)
        self.assertIn('warning: unsupported option "storage-driver" is ignored', docker.stdout)
        absent = self.lab.on("h1", "shoald", "--config-file", "/nowhere/x.toml", check=False)
        self.assertEqual(absent.returncode, 1)
        self.assertIn("/nowhere/x.toml", absent.stderr)

    def test_pools_options_and_resolvers(self):
        for arguments in (("127.0.0.77", "192.0.2.77", "six=REFUSED"),
                          ("::1", "192.0.2.6", "somewhere=REFUSED")):
            resolver = self.lab.start("h1", "python3", "-c", UPSTREAM, *arguments)
            self.addCleanup(resolver.communicate)
            self.addCleanup(resolver.terminate)
            self.assertEqual(resolver.stdout.readline().strip(), "ready")
        self.start("""
dns = ["127.0.0.77", "::1"]
dns-opts = ["ndots:2"]
dns-search = ["corp.example"]
default-address-pools = [{base = "10.77.0.0/16", size = 24}]
[default-network-opts.bridge]
"com.docker.network.driver.mtu" = "1400"
""")
        self.assertEqual(self.subnet("one"), "10.77.1.0/24", "after the default bridge's")
        client = Workload(self, "h1", "client").attach("one")
        self.assertEqual(client.resolve("somewhere.example"), ["192.0.2.77"])
        self.assertIn("mtu 1400", client.run("ip", "link").stdout)
        files = self.lab.on("h1", "ip", "netns", "exec", "client", "cat", "/etc/resolv.conf").stdout
        self.assertIn("search corp.example\n", files)
        self.assertIn("options ndots:2\n", files)
        self.assertEqual(client.resolve("six.example"), ["192.0.2.6"])
        found = self.lab.on("h1", "ip", "netns", "exec", "client", "getent", "ahostsv4", "six.a")
        self.assertIn("six.a.corp.example", found.stdout, "one dot is too few to be asked as it is")

    def test_sighup_reads_it_anew_and_a_wrong_file_changes_nothing(self):
        pools = "default-address-pools = [{base = '10.%d.0.0/16', size = 24}]\n"
        self.start(pools % 77)
        self.assertEqual(self.subnet("one"), "10.77.1.0/24", "after the default bridge's")
        self.file.write_text(pools % 78 + "ip-forward = false\n")
        os.kill(self.pid(), signal.SIGHUP)
        made = []

        def in_new_pool():
            made.append(self.subnet(f"two{len(made)}"))
            return made[-1].startswith("10.78.")
        wait_until(in_new_pool, "a network of the new pool")
        self.file.write_text(pools % 79 + "dsn = []\n")
        os.kill(self.pid(), signal.SIGHUP)
        wait_until(lambda: f"not reloaded error={self.file}" in self.log.read_text(), "a refusal")
        self.assertIn("after a restart of shoald option=ip-forward", self.log.read_text())
        self.assertTrue(self.subnet("three").startswith("10.78."))

    def test_sighup_reads_a_default_file_that_came_after_the_start(self):
        etc = self.file.parent / "etc"
        (etc / "shoal").mkdir(parents=True)
        self.start_by("unshare", "--mount", "sh", "-c",
                      f"mount --bind {etc} /etc && exec shoald 2>{self.log}")
        (etc / "shoal/shoald.toml").write_text("log-level = 'info'\n")
        os.kill(self.pid(), signal.SIGHUP)
        wait_until(lambda: "reloaded the configuration file=/etc/shoal/shoald.toml"
                   in self.log.read_text(), "the file is read")

    def test_forwarding_is_left_alone_when_told(self):
        key = "/proc/sys/net/ipv4/ip_forward"
        before = self.lab.on("h1", "cat", key).stdout.strip()
        self.addCleanup(self.lab.on, "h1", "sh", "-c", f"echo {before} >{key}")
        self.lab.on("h1", "sh", "-c", f"echo 0 >{key}")
        self.start("ip-forward = false\n")
        self.bridge("one")
        wait_until(lambda: "ip-forward = false" in self.lab.shoal("h1", "status").stdout,
                   "status tells of it")
        self.assertEqual(self.lab.on("h1", "cat", key).stdout.strip(), "0")

    def test_the_host_is_where_the_file_says(self):
        address = ("192.0.2.7/32", "dev", "lo")
        self.lab.on("h1", "ip", "addr", "add", *address)
        self.addCleanup(self.lab.on, "h1", "ip", "addr", "del", *address)
        self.start('host-gateway-ips = ["192.0.2.7", "fd00:7::7"]\n')
        self.bridge("one")
        client = Workload(self, "h1", "client").attach("one", "--add-host", "host:host-gateway")
        self.assertEqual(client.resolve("host"), ["192.0.2.7"])
        self.assertEqual(client.resolve("host", "AAAA"), ["fd00:7::7"])
        self.assertEqual(client.probe("192.0.2.7"), "refused", "the host is there")
        files = self.lab.on("h1", "ip", "netns", "exec", "client", "cat", "/etc/hosts").stdout
        self.assertIn("192.0.2.7\thost\nfd00:7::7\thost\n", files)
        # Where the gateway is another machine's.
        self.lab.shoal("h1", "network", "create", "-d", "macvlan", "apart")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "apart")
        other = Workload(self, "h1", "other").attach("apart", "--add-host", "host:host-gateway")
        self.assertEqual(other.resolve("host"), ["192.0.2.7"])

    def test_the_default_bridge_is_as_its_keys_say(self):
        self.start('bip = "10.77.0.5/24"\nfixed-cidr = "10.77.0.64/26"\n'
                   'default-gateway = "10.77.0.9"\nipv6 = true\nmtu = 1400\n')
        web = Workload(self, "h1", "web").attach("bridge")
        self.assertIn(ipaddress.ip_address(web.ip4()), ipaddress.ip_network("10.77.0.64/26"))
        self.assertTrue(web.ip6().startswith("fd"), web.ip6())
        self.assertEqual(web.link()["mtu"], 1400)
        self.assertIn("10.77.0.9", web.run("ip", "route", "show", "default").stdout)
        bridge = self.lab.on("h1", "ip", "-o", "addr", "show", "dev", "shoal0").stdout
        self.assertIn("10.77.0.5/24", bridge)
        self.assertTrue(web.reaches("10.77.0.5"))
        self.assert_leaves_by(web, "10.77.0.9", beyond="198.51.100.1")

    def test_the_default_bridge_is_as_its_keys_of_ipv6_say(self):
        self.start('ipv6 = true\nbip6 = "fd77::5/64"\nfixed-cidr-v6 = "fd77::100/120"\n'
                   'default-gateway-v6 = "fd77::9"\nmtu = 1400\n')
        web, client = (Workload(self, "h1", name).attach("bridge") for name in ("web", "client"))
        self.assertIn(ipaddress.ip_address(web.ip6()), ipaddress.ip_network("fd77::100/120"))
        self.assertIn("via fd77::9 ", web.run("ip", "-6", "route", "show", "default").stdout)
        self.assertTrue(web.reaches("fd77::5"))
        client.assert_mtu(1400, web)
        self.assert_leaves_by(web, "fd77::9", beyond="2001:db8:77::1")

    def assert_leaves_by(self, workload, gateway, beyond):
        """`beyond` is behind another machine on the default bridge, once that is the gateway."""
        self.lab.on("h1", "ip", "netns", "add", "router")
        self.addCleanup(self.lab.on, "h1", "ip", "netns", "del", "router")
        self.lab.on("h1", "ip", "link", "add", "router", "master", "shoal0", "up", "type", "veth",
                    "peer", "name", "eth0", "netns", "router")
        self.addCleanup(self.lab.on, "h1", "ip", "link", "del", "router")
        own = f"{gateway}/64 nodad" if ":" in gateway else f"{gateway}/24"
        for words in ("link set lo up", "link set eth0 up", f"address add {beyond} dev lo"):
            self.lab.on("h1", "ip", "-n", "router", *words.split())
        self.assertFalse(workload.reaches(beyond))
        self.lab.on("h1", "ip", "-n", "router", "address", "add", *own.split(), "dev", "eth0")
        workload.wait_to_reach(beyond)

    def seen_outside(self, workload):
        """Who it is, in each family, to a neighbour of the host that has a route to it."""
        outside, host = Outside(self.lab, self.hosts), self.lab.env("h1")
        for own, way in ((workload.ip4(), host["ADDRESS"]), (workload.ip6(), host["ADDRESS6"])):
            run(*outside.enter, "ip", "route", "replace", own, "via", way)
        with subprocess.Popen(self.lab.in_fabric("-c", MIRROR, MIRROR_PORT), text=True,
                              stdout=subprocess.PIPE) as mirror:
            try:
                self.assertEqual(mirror.stdout.readline(), "ready\n")
                return [workload.run("python3", "-c", ASK, address, MIRROR_PORT).stdout.strip()
                        for address in (outside.v4, outside.v6)]
            finally:
                mirror.kill()

    def test_the_default_bridge_leads_out_under_the_hosts_address_and_another_need_not(self):
        self.start("ipv6 = true\n")
        self.bridge("plain", "--ipv6", "-o", "com.docker.network.bridge.enable_ip_masquerade=false")
        host = self.lab.env("h1")
        web = Workload(self, "h1", "web").attach("bridge")
        self.assertEqual(self.seen_outside(web), [host["ADDRESS"], host["ADDRESS6"]])
        other = Workload(self, "h1", "other").attach("plain")
        self.assertEqual(self.seen_outside(other), [other.ip4(), other.ip6()])

    def test_ip_icc_and_ip_masq_are_of_the_default_bridge(self):
        self.start('ipv6 = true\nip = "127.0.0.1"\nicc = false\nip-masq = false\n')
        web = Workload(self, "h1", "web").attach("bridge", "-p", "8080:80")
        client = Workload(self, "h1", "client").attach("bridge")
        web.serve("echo", 80)
        self.assertEqual(self.seen_outside(web), [web.ip4(), web.ip6()])
        self.assertEqual([client.probe(to, 80) for to in (web.ip4(), web.ip6())], ["lost"] * 2)
        host = self.lab.env("h1")
        for to in ("127.0.0.1", "::1", host["ADDRESS"], host["ADDRESS6"]):
            said = self.lab.on("h1", "python3", "-B", TRAFFIC, "probe", to, 8080, 5).stdout
            self.assertIn("open" if to == "127.0.0.1" else "refused", said, to)

    def test_ip_covers_other_bridges_unless_they_name_an_address(self):
        self.start('ip = "127.0.0.1"\n')
        self.bridge("plain")
        self.bridge("open", "-o", "com.docker.network.bridge.host_binding_ipv4=0.0.0.0")
        for network, port, addresses in (("plain", 8080, ["127.0.0.1"]),
                                         ("open", 8081, ["0.0.0.0", "[::1]"])):
            Workload(self, "h1", f"on-{network}").attach(network, "-p", f"{port}:80")
            [shown] = self.lab.json("h1", "endpoint", "inspect", f"on-{network}")
            self.assertEqual(shown["Ports"], [f"{address}:{port}:80/tcp" for address in addresses])

    def test_the_default_bridge_can_be_turned_off(self):
        self.start('bridge = "none"\n')
        names = self.lab.shoal("h1", "network", "ls", "--format", "{{.Name}}").stdout.split()
        self.assertEqual(sorted(names), ["host", "none"])
        self.assertNotIn("shoal0", self.lab.on("h1", "ip", "link").stdout)


if __name__ == "__main__":
    main()
