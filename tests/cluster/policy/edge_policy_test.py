#!/usr/bin/env python3
"""shoal.allow.out and shoal.allow.published, with real traffic.

The lab's fabric plays the internet, with addresses that are reserved for documentation.
"""
import json
import subprocess
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import SOURCE, Refused, run, slow, wait_until

PEER = ("python3", "-SB", SOURCE / "tests/cluster/programs/edge_peer.py")
FRIEND, STRANGER = "198.51.100.1", "198.51.100.2"
FRIEND6, STRANGER6 = "2001:db8::1", "2001:db8::2"
PRIVATE = "10.250.0.1"
PUBLIC = {"h1": "198.51.100.11", "h2": "198.51.100.12"}
PUBLIC6 = {"h1": "2001:db8::11", "h2": "2001:db8::12"}
OUT, PUBLISHED = "shoal.allow.out=", "shoal.allow.published="


class EdgeTest(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        cls.netns = {}
        for host in cls.hosts:
            cls.lab.shoal(host, "import", cls.files / "root.tar", "box")
            cls.netns[host] = ("nsenter", f"--net={cls.lab.env(host)['NETNS']}")
            run(*cls.netns[host], "sh", "-ec", f"""
                ip address add {PUBLIC[host]}/24 dev eth0
                ip address add {PUBLIC6[host]}/64 dev eth0 nodad
                ip route add {PRIVATE} via {FRIEND}""")
        cls.outside = ("nsenter", cls.netns["h1"][1].removesuffix("h1") + "fabric")
        run(*cls.outside, "sh", "-ec", f"""
            for a in {FRIEND}/24 {STRANGER}/24 {PRIVATE}/32; do ip address add $a dev fabric; done
            sysctl -qw net.ipv6.conf.fabric.disable_ipv6=0
            for a in {FRIEND6} {STRANGER6}; do ip address add $a/64 dev fabric nodad; done""")

    def start(self, place, *arguments):
        process = subprocess.Popen([*place, *PEER, *map(str, arguments)], text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def answering(self, place, allowed, denied=()):
        return json.loads(run(*place, *PEER, "try", *allowed, "--", *denied).stdout)

    def check(self, place, allowed, denied):
        """No attempt may reach a denied target, even while the allowed ones are not ready."""
        def reaches_all():
            answered = self.answering(place, allowed, denied)
            self.assertEqual(set(answered) & set(denied), set())
            if missing := set(allowed) - set(answered):
                raise Refused(f"no answer from {missing}")
            return True

        wait_until(reaches_all, "the allowed targets answer")

    def inside(self, host, name):
        found = wait_until(lambda: self.lab.shoal(host, "ps", "-q", "-f", f"name={name}").stdout,
                           f"{name} runs")
        (shown,) = self.lab.json(host, "inspect", found.strip())
        return ("nsenter", "--net", f"--target={shown['State']['Pid']}")

    def container(self, name, *flags):
        self.lab.shoal("h1", "run", "-d", "--name", name, *flags, "box", "sleep", "1000")
        self.addCleanup(self.lab.shoal, "h1", "rm", "-f", name, check=False)
        return self.inside("h1", name)

    def service(self, name, *flags, grace="0s"):
        self.lab.shoal("h1", "service", "create", "-d", "--name", name, "--constraint",
                       "node.hostname==h1", "--stop-grace-period", grace, *flags, "box",
                       "sleep", "1000")
        self.addCleanup(self.remove_service, name)
        return self.inside("h1", name)

    def remove_service(self, name):
        self.lab.shoal("h1", "service", "rm", "-d", name, check=False)
        wait_until(lambda: not self.lab.shoal("h1", "ps", "-aq", "-f", f"name={name}").stdout,
                   f"the task of {name} is gone")

    def label(self, name, *labels):
        flags = [each for label in labels for each in ("--label-add", label)]
        self.lab.shoal("h1", "service", "update", "-d", *flags, name)

    def tables(self, host="h1"):
        listed = run(*self.netns[host], "nft", "list", "tables").stdout.splitlines()
        return sorted(line for line in listed if "edge" in line or "mesh-policy" in line)

    def occupy(self, host, table):
        """Creates a table that the daemon cannot change until the returned process ends."""
        wait_until(lambda: not self.tables(host), "the earlier tables are gone")
        owner = subprocess.Popen([*self.netns[host], "nft", "-i"], text=True, stdin=subprocess.PIPE,
                                 stdout=subprocess.DEVNULL)
        self.addCleanup(owner.wait)
        self.addCleanup(owner.stdin.close)
        owner.stdin.write(f"add table inet {table} {{ flags owner; }}\n")
        owner.stdin.flush()
        wait_until(lambda: self.tables(host), "the table is taken")
        return owner

    def flows(self, name):
        shown = self.lab.json("h1", "flows", "--json", name)["Flows"]
        return {(flow["Direction"], flow["Client" if flow["Direction"] == "published" else "Server"]
                 ["Name"], flow["Port"], flow["Verdict"]) for flow in shown}


class InCluster(EdgeTest):
    def test_a_service_reaches_and_admits_only_its_lists(self):
        self.start(self.outside, "serve", 53, 80, 81)
        self.start(self.netns["h1"], "serve", 80, 81)
        wait_until(lambda: not self.tables(), "there are no tables without a policy")
        rest = f"internet:81, {FRIEND}:80/udp, [{FRIEND6}]:80"
        task = self.service(
            "web", "-p", "8080:90", "-p", "published=8081,target=90,mode=host", "--dns", PRIVATE,
            "-l", f"{OUT}{FRIEND}:80, {rest}",
            "-l", f"{PUBLISHED}{FRIEND}, [{FRIEND6}], {STRANGER}:8081")
        self.start(task, "serve", 90)
        self.check(task,
                   [f"{FRIEND} 80 tcp", f"{FRIEND} 80 udp", f"{FRIEND6} 80 tcp",
                    f"{STRANGER} 81 tcp", f"{STRANGER6} 81 tcp", f"{PRIVATE} 53 udp"],
                   [f"{STRANGER} 80 tcp", f"{STRANGER} 81 udp", f"{STRANGER6} 80 tcp",
                    f"{PRIVATE} 81 tcp", f"{PUBLIC['h1']} 81 tcp", f"{PUBLIC6['h1']} 81 tcp",
                    f"{PUBLIC['h2']} 8080 tcp"])
        mesh = [f"{PUBLIC[host]} 8080 tcp" for host in self.hosts]
        own, own6 = f"{PUBLIC['h1']} 8081 tcp", f"{PUBLIC6['h1']} 8081 tcp"
        self.check(self.outside,
                   [f"{FRIEND}>{target}" for target in (*mesh, own)] +
                   [f"{STRANGER}>{own}", f"{FRIEND6}>{own6}"],
                   [f"{STRANGER}>{target}" for target in mesh] + [f"{STRANGER6}>{own6}"])
        local = [f"{address} {port} tcp" for address in ("127.0.0.1", "::1")
                 for port in (8080, 8081)]
        self.check(self.netns["h1"], [], [*local, *mesh, own])

        held = [self.start(task, "hold", f"{FRIEND} 80 tcp", f"{FRIEND6} 80 tcp"),
                self.start(self.outside, "hold", f"{FRIEND}>{mesh[1]}", f"{FRIEND}>{own}")]
        self.label("web", OUT + rest, f"{PUBLISHED}{FRIEND}:8081, 127.0.0.1, [::1]")
        self.assertEqual([json.loads(each.stdout.readline()) for each in held],
                         [[f"{FRIEND6} 80 tcp"], [f"{FRIEND}>{own}"]])
        self.check(self.netns["h1"], local, [own])
        self.assertEqual(self.inside("h1", "web"), task)
        self.remove_service("web")
        wait_until(lambda: not self.tables("h1") + self.tables("h2"), "the tables are gone")

    @slow
    def test_limits_outlast_the_daemon_a_flush_and_the_service(self):
        self.start(self.outside, "serve", 80)
        task = self.service("web", "--network", self.network("net"), "-p", "8080:90",
                            "-l", OUT + FRIEND, "-l", PUBLISHED + FRIEND, grace="10s")
        self.start(task, "serve", 90)
        port = f"{PUBLIC['h1']} 8080 tcp"

        def check():
            self.check(task, [f"{FRIEND} 80 tcp"], [f"{STRANGER} 80 tcp"])
            self.check(self.outside, [f"{FRIEND}>{port}"], [f"{STRANGER}>{port}"])

        def handles():
            listed = json.loads(run(*self.netns["h1"], "nft", "-j", "list", "tables").stdout)
            return [each for each in listed["nftables"] if "edge" in str(each) or
                    "mesh-policy" in str(each)]

        check()
        before = handles()
        self.lab("kill", "--daemon-only", "h1")
        check()
        self.lab("start", "h1")
        for _ in range(5):
            check()
        self.assertEqual(handles(), before, "the daemon adopts its tables")

        saved = self.files / "ruleset.nft"
        ruleset = run(*self.netns["h1"], "nft", "list", "ruleset").stdout
        saved.write_text("flush ruleset\n" + ruleset)
        run(*self.netns["h1"], "nft", "--check", "-f", saved)
        for damage in ("flush ruleset", "flush set inet shoal-edge senders4",
                       "delete table bridge shoal-edge"):
            run(*self.netns["h1"], "nft", damage)
            wait_until(lambda: len(self.tables()) == 3 and
                       not self.answering(task, [], [f"{STRANGER} 80 tcp"]), f"repair of: {damage}")
            check()
        findings = self.lab.shoal("h1", "doctor", check=False).stdout
        self.assertNotRegex(findings, "shoal-edge|shoal-mesh-policy")

        self.lab.shoal("h1", "service", "rm", "-d", "web")
        for _ in range(3):
            self.check(task, [f"{FRIEND} 80 tcp"], [f"{STRANGER} 80 tcp"])

    @slow
    def test_a_neighbor_that_forwards_brings_no_replies(self):
        self.start(self.outside, "serve", 80)
        network = self.network("net")
        router = self.container("router", "--network", network)
        run(*router, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0",
            "net.ipv4.conf.eth0.rp_filter=0")
        via = json.loads(run(*router, "ip", "-j", "-4", "address", "show", "eth0").stdout)
        gateway = json.loads(run(*router, "ip", "-j", "route", "show", "default").stdout)
        for number, flags in ((98, ()), (99, ("-l", OUT + "none"))):
            box = self.container(f"box{number}", "--network", network, *flags)
            free = f"{gateway[0]['gateway'].rsplit('.', 1)[0]}.{number}"
            run(*box, "sh", "-ec", f"""
                sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.gw0.rp_filter=0
                ip address add {free}/32 dev gw0
                ip route add {FRIEND} via {via[0]['addr_info'][0]['local']}""")
            targets = [f"{free}>{FRIEND} 80 {protocol}" for protocol in ("tcp", "udp")]
            self.check(box, *(([], targets) if flags else (targets, [])))

    @slow
    def test_audit_records_what_enforcement_then_denies(self):
        self.start(self.outside, "serve", 80)
        # Without a port or a network, the task is on the default bridge.
        task = self.service("web", "-l", OUT + FRIEND, "-l", "shoal.policy=audit")
        resolv_conf = Path(f"/proc/{task[-1].split('=')[1]}/root/etc/resolv.conf")
        self.assertIn("nameserver 127.0.0.11\n", resolv_conf.read_text())
        targets = [f"{FRIEND} 80 tcp", f"{STRANGER} 80 tcp"]
        held = self.start(task, "hold", *targets)
        wait_until(lambda: self.flows("web") >= {("out", FRIEND, 80, "allowed"),
                                                 ("out", STRANGER, 80, "would-deny")}, "records")
        self.label("web", "shoal.policy=enforce")
        self.assertEqual(json.loads(held.stdout.readline()), targets[:1])
        wait_until(lambda: ("out", STRANGER, 80, "denied") in self.flows("web"), "the denial")
        self.lab.shoal("h1", "service", "update", "-d", "--label-rm", "shoal.allow.out", "web")
        self.check(task, targets, [])
        wait_until(lambda: not self.tables(), "the tables are gone")

    @slow
    def test_a_floating_ip_is_limited_and_is_not_the_internet(self):
        floating = "203.0.113.50"
        run(*self.netns["h2"], "ip", "address", "add", "203.0.113.12/24", "dev", "eth0")
        run(*self.netns["h1"], "ip", "route", "add", "203.0.113.0/24", "dev", "eth0")
        run(*self.outside, "ip", "route", "add", "203.0.113.0/24", "dev", "fabric")
        self.start(self.netns["h2"], "serve", 81)
        task = self.service("web", "-p", "8080:90", "-l", f"shoal.floating={floating}",
                            "-l", OUT + "internet", "-l", PUBLISHED + FRIEND)
        self.start(task, "serve", 90)
        self.check(self.outside, [f"{FRIEND}>{floating} 8080 tcp", f"{floating} 81 tcp"],
                   [f"{STRANGER}>{floating} 8080 tcp"])
        self.check(task, ["203.0.113.12 81 tcp"], [f"{floating} 81 tcp"])

    @slow
    def test_nothing_opens_while_the_kernel_refuses_the_rules(self):
        owners = [self.occupy("h1", "shoal-edge"), self.occupy("h2", "shoal-mesh-policy")]
        refused = self.lab.shoal("h1", "run", "--rm", "--network", self.network("net"), "-l",
                                 OUT + "none", "box", "true", check=False)
        self.assertIn("cannot enforce the network policy", refused.stderr)
        owners[0].stdin.close()
        owners[0].wait()
        self.start(self.service("web", "-p", "8080:90", "-l", PUBLISHED + FRIEND), "serve", 90)
        self.start(self.service("open", "-p", "8081:90"), "serve", 90)
        limited = [f"{client}>{PUBLIC['h2']} 8080 tcp" for client in (FRIEND, STRANGER)]
        self.check(self.outside, [f"{PUBLIC['h2']} 8081 tcp"], limited)
        owners[1].stdin.close()
        self.check(self.outside, limited[:1], limited[1:])


@slow
class Leaving(EdgeTest):
    HOSTS = 1

    def test_leaving_the_cluster_removes_the_tables(self):
        self.service("web", "-p", "8080:90", "-l", OUT + "none", "-l", PUBLISHED + "none")
        wait_until(lambda: len(self.tables()) == 3, "the tables exist")
        self.lab.shoal("h1", "leave", "--force")
        self.assertEqual(self.tables(), [])


@slow
class Standalone(EdgeTest):
    HOSTS = 1
    JOIN = False

    def address(self, name, network):
        (shown,) = self.lab.json("h1", "inspect", name)
        return shown["NetworkSettings"]["Networks"][network]["IPAddress"]

    def bridge(self, name, *flags):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", *flags, name)
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", name)
        return name

    def test_another_source_address_gains_nothing(self):
        self.start(self.outside, "serve", 80)
        host = self.start(self.netns["h1"], "serve", 81)
        network = self.bridge("lan", "--subnet", "172.30.0.0/24")
        free = self.container("neighbor", "--network", network)
        self.start(free, "serve", 80)
        box = self.container("jailed", "--network", network, "-l", OUT + "172.30.0.1:81/udp")
        neighbor = self.address("neighbor", network)
        run(*box, "ip", "address", "add", "172.30.0.99/24", "dev", "eth0")
        run(*self.netns["h1"], "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=2")
        for bridged in (0, 1):
            run(*self.netns["h1"], "sysctl", "-qew",
                f"net.bridge.bridge-nf-call-iptables={bridged}")
            self.check(box, [f"{neighbor} 80 tcp", "172.30.0.1 81 udp"],
                       [f"{FRIEND} 80 tcp", f"172.30.0.99>{FRIEND} 80 tcp", "172.30.0.1 81 tcp"])
        # These datagrams pose as part of another's connection. Only the unrestricted one arrives.
        target = f"{STRANGER}>{PUBLIC['h1']} 81 udp"
        run(*self.outside, *PEER, "note", target, 5000, "note genuine")
        for place, text in ((box, "note restricted"), (free, "note unrestricted")):
            run(*place, "ip", "address", "add", f"{STRANGER}/32", "dev", "lo")
            run(*place, *PEER, "note", target, 5000, text)
        self.assertEqual([host.stdout.readline() for _ in range(2)],
                         ["note genuine\n", "note unrestricted\n"])

    def test_a_port_is_limited_on_every_way_to_it(self):
        network = self.bridge("lan", "--subnet", "172.30.0.0/24", "-o",
                              "com.docker.network.bridge.trusted_host_interfaces=eth0")
        run(*self.outside, "ip", "route", "add", "172.30.0.0/24", "via", PUBLIC["h1"])
        server = self.container("server", "--network", network, "-p", "8080:90", "-p", "8081:91",
                                "-p", "8080:90/udp", "-l", OUT + "none",
                                "-l", f"{PUBLISHED}{FRIEND}:8080, {FRIEND}:8080/udp, [::1]:8081")
        self.start(server, "serve", 90, 91)
        client = self.container("client")
        own, host = self.address("server", network), PUBLIC["h1"]
        ways = [f"{host} 8080 tcp", f"{host} 8080 udp", f"{own} 90 tcp"]

        def check():
            self.check(self.outside, [f"{FRIEND}>{way}" for way in ways],
                       [f"{STRANGER}>{way}" for way in ways] +
                       [f"{FRIEND}>{host} 8081 tcp", f"{FRIEND}>{own} 91 tcp"])
            self.check(self.netns["h1"], ["::1 8081 tcp"], ["::1 8080 tcp", "127.0.0.1 8081 tcp"])
            self.check(client, [], ways)

        check()
        self.lab("restart", "h1")
        check()

    def test_ten_thousand_rules(self):
        self.start(self.outside, "serve", 80)
        rules = [f"11.{i // 250}.{i % 250}.0/24:443" for i in range(5000)]
        rules += [f"12.0.{i // 250}.{i % 250}:{i + 1}" for i in range(4999)]
        file = self.files / "labels"
        file.write_text(OUT + ",".join([*rules, f"{FRIEND}/32:79-81"]) + "\n")
        box = self.container("jailed", "--label-file", file)
        self.check(box, [f"{FRIEND} 80 tcp"], [f"{STRANGER} 80 tcp", f"{FRIEND} 80 udp"])

    def test_a_container_does_not_start_without_its_rules(self):
        self.occupy("h1", "shoal-edge")
        refused = self.lab.shoal("h1", "run", "--rm", "-l", OUT + "none", "box", "true",
                                 check=False)
        self.assertIn("cannot enforce the network policy", refused.stderr)
        self.assertNotEqual(refused.returncode, 0)
        self.lab.shoal("h1", "run", "--rm", "box", "true")

    def test_cleanup_removes_the_tables(self):
        self.container("jailed", "-l", OUT + "none", "--stop-timeout", "0")
        self.assertEqual(len(self.tables()), 2)
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        containers = Path(self.lab.env("h1")["STATE_DIR"]).parent / "containers"
        self.lab.on("h1", "shoald", "--cleanup", "--containerd", self.containerd.socket,
                    "--containers-dir", containers)
        self.assertEqual(self.tables(), [])


if __name__ == "__main__":
    main()
