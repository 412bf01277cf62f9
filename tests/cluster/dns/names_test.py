#!/usr/bin/env python3
"""What an endpoint wants of names: links, hosts, hostname, upstreams of its own; real questions."""
import ipaddress
import json
import re

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system, saved_image
from lab import ClusterTest, slow, wait_until
from workload import Workload

# A name server on port 53 of ADDRESS: every name has the address ANSWER; "silent" answers nothing,
# "peer" tells who asks (the last four bytes). LABEL=STATUS: the error for names that begin so.
UPSTREAM = """
import socket, sys
address, answer, *errors = sys.argv[1:]
errors = dict(each.split("=") for each in errors)
family = socket.AF_INET6 if ":" in address else socket.AF_INET
server = socket.socket(family, socket.SOCK_DGRAM)
server.bind((address, 53))
print("ready", flush=True)
while True:
    query, peer = server.recvfrom(4096)
    end = query.index(0, 12) + 5
    if answer == "silent":
        continue
    if error := errors.get(query[13:13 + query[12]].decode().lower()):
        code = {"SERVFAIL": 2, "NXDOMAIN": 3, "REFUSED": 5}[error]
        server.sendto(query[:2] + bytes([0x81, 0x80 | code, 0, 1]) + bytes(6) + query[12:end], peer)
        continue
    told = socket.inet_pton(family, peer[0])[-4:] if answer == "peer" else socket.inet_aton(answer)
    head = query[:2] + b"\\x81\\x80\\0\\1\\0\\1\\0\\0\\0\\0"
    server.sendto(head + query[12:end] + b"\\xc0\\x0c\\0\\1\\0\\1\\0\\0\\0\\x3c\\0\\4" + told, peer)
"""

# Questions without an end, and things that are none, as fast as they go; says how many were sent.
FLOOD = """
import os, socket, time
out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
out.connect(("127.0.0.11", 53))
out.setblocking(False)
print("ready", flush=True)
ask = b"\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\7%07d\\7example\\0\\0\\1\\0\\1"
response = b"\\0\\1\\x81\\x80\\0\\1\\0\\0\\0\\0\\0\\0\\3web\\0\\0\\1\\0\\1"
number = 0
while True:
    for packet in (ask % number, response, os.urandom(40)):
        try:
            out.send(packet)
        except OSError:
            pass
    number += 1
"""


class Names(ClusterTest):
    HOSTS = 1
    JOIN = False   # a host in no cluster

    def setUp(self):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "front")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "front")

    def end(self, name, *flags):
        return Workload(self, "h1", name).attach("front", *flags)

    def counters(self):
        return self.lab.json("h1", "status", "--json")["Counters"]

    def upstream_of_the_host(self, answer):
        process = self.lab.start("h1", "python3", "-c", UPSTREAM, "127.0.0.1", answer)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        self.lab.on("h1", "sh", "-c", "echo nameserver 127.0.0.1 >/etc/resolv.conf")
        self.addCleanup(self.lab.on, "h1", "sh", "-c", "echo >/etc/resolv.conf")

    def upstream_in(self, workload, *answers):
        process = workload.start("python3", "-c", UPSTREAM, "::", *answers)
        self.assertEqual(process.stdout.readline(), "ready\n")

    def test_links_hosts_and_the_hostname(self):
        web = self.end("web", "--hostname", "web1.corp")
        client = self.end("client", "--link", "web:site", "--link", "later:soon",
                          "--add-host", "db:192.0.2.9", "--add-host", "db:fd00::9",
                          "--add-host", "web:192.0.2.1", "--add-host", "host:host-gateway")
        other = self.end("other")
        self.assertEqual(client.resolve("site"), [web.ip4()])
        self.assertEqual(client.resolve("SITE", "AAAA"), [web.ip6()])
        self.assertEqual(other.resolve("site"), [], "a link is seen by its endpoint alone")
        self.assertEqual(client.resolve("db"), ["192.0.2.9"])
        self.assertEqual(client.resolve("db", "AAAA"), ["fd00::9"])
        self.assertEqual(client.resolve("web"), ["192.0.2.1"], "hosts come before names")
        self.assertEqual(client.probe(client.resolve("host")[0]), "refused", "the host is there")
        self.assertEqual(client.status_of("soon"), "NOERROR")
        self.assertEqual(client.resolve("soon"), [])
        later = self.end("later")
        self.assertEqual(client.resolve("soon"), [later.ip4()])
        self.assertEqual(other.resolve("web1.corp"), [web.ip4()])
        back = other.run("dig", "@127.0.0.11", "+short", "-x", web.ip4()).stdout
        self.assertEqual(back, "web.front.\n", "the endpoint's name, as with Docker")

    def test_upstreams_of_an_endpoint_are_asked_from_its_namespace(self):
        self.upstream_of_the_host("198.51.100.1")
        server = self.end("server")
        self.upstream_in(server, "peer")
        own = self.end("own", "--dns", server.ip4())
        plain = self.end("plain", "--dns-option", "ndots:1")
        self.assertEqual(own.resolve("who.example"), [own.ip4()])
        self.assertEqual(own.resolve("single"), [own.ip4()])
        self.assertEqual(plain.resolve("who.example"), ["198.51.100.1"])
        self.assertEqual(plain.resolve("single"), [], "ndots: a single label is not forwarded")
        self.assertEqual(plain.resolve("own"), [own.ip4()])
        six = self.end("six", "--dns", server.ip6())
        tail = ipaddress.ip_address(ipaddress.ip_address(six.ip6()).packed[-4:])
        self.assertEqual(six.resolve("who.example"), [str(tail)])

    def test_what_is_answered_here_and_which_upstream_has_the_last_word(self):
        first, second = self.end("first"), self.end("second")
        gone = ("first=NXDOMAIN", "four=NXDOMAIN", "_http=NXDOMAIN")
        self.upstream_in(first, "192.0.2.1", "a=SERVFAIL", "b=REFUSED", "c=NXDOMAIN", *gone)
        self.upstream_in(second, "192.0.2.2", "c=SERVFAIL", *gone)
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "back")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "back")
        client = self.end("client", "--dns", first.ip6(), "--dns", second.ip4())
        client.attach("back", "--alias", "four")
        for name in ("a.example", "b.example"):
            self.assertEqual(client.resolve(name), ["192.0.2.2"], name)
        self.assertEqual(client.status_of("c.example"), "NXDOMAIN")
        self.assertEqual(client.status_of("_http._tcp.first", "SRV"), "NXDOMAIN", "forwarded")
        for question in (("first", "MX"), ("first", "SRV"), ("four", "AAAA")):
            self.assertEqual((client.status_of(*question), client.resolve(*question)),
                             ("NOERROR", []), question)
        for kind, address in (("A", first.ip4()), ("AAAA", first.ip6())):
            said = client.run("dig", "@127.0.0.11", "+noall", "+answer", "first", kind).stdout
            self.assertEqual(said.split(), ["first.", "5", "IN", kind, address])

    @slow
    def test_a_dead_upstream_and_a_flood_hurt_nobody_else(self):
        self.upstream_of_the_host("198.51.100.1")
        dead = self.end("dead")
        self.upstream_in(dead, "silent")
        waits = self.end("waits", "--dns", dead.ip4())
        floods = self.end("floods", "--dns", dead.ip4())
        other = self.end("other")
        # The resolver says so before dig gives up; forwarder_test checks the deadline.
        said = waits.run("dig", "@127.0.0.11", "+time=30", "+tries=1", "slow.example").stdout
        self.assertIn("status: SERVFAIL", said)
        process = floods.start("python3", "-c", FLOOD)
        self.assertEqual(process.stdout.readline(), "ready\n")
        before = self.counters()
        dropped = before["dns_dropped_total"]
        wait_until(lambda: self.counters()["dns_dropped_total"] > dropped + 1000,
                   "what is no question is dropped and counted")
        for number in range(20):
            self.assertEqual(other.resolve(f"n{number}.example"), ["198.51.100.1"])
            self.assertEqual(other.resolve("dead"), [dead.ip4()])
        process.kill()
        failures = "dns_forward_failures_total"
        wait_until(lambda: self.counters()[failures] > before[failures], "the queries time out")
        after = self.counters()
        for name in ("dns_queries_total", "dns_local_answers_total", "dns_forwards_total",
                     "dns_forward_failures_total", "dns_forwards_refused_total"):
            self.assertGreater(after[name], before[name], name)

    def test_files_for_ip_netns_exec(self):
        web = self.end("web")
        client = self.end("client", "--hostname", "c1", "--dns-search", "corp.example",
                          "--add-host", "db:192.0.2.9")

        def inside(*command):
            return self.lab.on("h1", "ip", "netns", "exec", "client", *command).stdout

        self.assertIn(web.ip4(), inside("getent", "ahostsv4", "web"))
        self.assertIn("search corp.example\n", inside("cat", "/etc/resolv.conf"))
        self.assertEqual(inside("cat", "/etc/hostname"), "c1\n")
        self.assertIn("192.0.2.9", inside("getent", "hosts", "db"))
        self.assertIn(f"{client.ip4()}\tc1\n", inside("cat", "/etc/hosts"))
        self.lab("kill", "h1")
        self.assertIn("search corp.example\n", inside("cat", "/etc/resolv.conf"))
        self.lab("start", "h1")
        client.wait_for_name("web", [web.ip4()])
        client.detach("front")
        self.assertEqual(self.lab.on("h1", "ls", "/etc/netns").stdout, "web\n")

    def test_refusals(self):
        Workload(self, "h1", "x")
        for flags, part in ((("--dns", "127.0.0.11"), "the embedded DNS server itself"),
                            (("--link", "a:b:c"), "ENDPOINT:ALIAS"),
                            (("--add-host", "db"), "NAME:ADDRESS"),
                            (("--hostname", "a b"), "hostname"),
                            (("--dns-search", "a b"), "search domain")):
            done = self.lab.shoal("h1", "attach", "front", "--netns", "/run/netns/x", "--name", "x",
                                  *flags, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(part, done.stderr)


class Projects(ContainerdTest):
    """The projects live and test have the same names. Their image has the label of live."""
    PROJECTS = ("live", "test")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "root.tar")
        saved_image(cls.files / "box.tar", cls.files / "root.tar", "box:1", Cmd=["sleep", "3600"],
                    StopSignal="SIGKILL", Labels={"com.docker.compose.project": "live"})
        for host in cls.hosts:
            cls.lab.shoal(host, "load", "-i", cls.files / "box.tar")

    def container(self, host, name, network, project=None, *flags, verb=("run", "-d")):
        label = ["--label", f"com.docker.compose.project={project}"] if project else []
        self.lab.shoal(host, *verb, "--name", name, "--network", network, *label, *flags, "box:1")
        self.addCleanup(self.lab.shoal, host, "rm", "-f", name, check=False)

    def resolve(self, client, name):
        found = set()
        for kind in ("A", "AAAA"):
            reply = self.lab.shoal("h1", "exec", client, "nslookup", f"-type={kind}", name + ".",
                                   check=False).stdout
            found.update(re.findall(r"^Name:.*\nAddress: (\S+)", reply, re.MULTILINE))
        return found

    def expect(self, client, name, *same_as):
        def matches():
            wanted = [self.resolve(client, each) for each in same_as]
            return all(len(each) == 2 for each in wanted) and \
                self.resolve(client, name) == set().union(*wanted)
        wait_until(matches, f"{name} is {same_as} for {client}")

    def ambiguous(self):
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        return [each for each in report["Findings"] or [] if each["Code"] == "ambiguous-name"]

    def why(self, client):
        return self.lab.shoal("h1", "why", client, "db", check=False).stdout

    def test_services_of_two_stacks(self):
        self.network("proxy", "--ipv6")
        for stack, mode in zip(self.PROJECTS, ("vip", "dnsrr")):
            for name, host in (("db", "h2"), ("app", "h1")):
                self.lab.shoal("h1", "service", "create", "--name", f"{stack}_{name}", "--label",
                               f"com.docker.stack.namespace={stack}", "--endpoint-mode", mode,
                               "--network", f"name=proxy,alias={name}", "--no-resolve-image",
                               "--constraint", f"node.hostname=={host}", "--update-monitor", "1s",
                               "box:1")
                self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", f"{stack}_{name}",
                                check=False)
        apps = {stack: self.lab.shoal("h1", "ps", "-q", "-f", f"name={stack}_app").stdout.strip()
                for stack in self.PROJECTS}
        for stack, app in apps.items():
            self.expect(app, "db", f"{stack}_db")
            self.expect(app, "tasks.db", f"tasks.{stack}_db")
        self.assertEqual(self.ambiguous(), [])
        self.container("h1", "outsider", "proxy")
        self.expect("outsider", "db", "live_db", "test_db")
        found, = self.ambiguous()
        self.assertIn("db matches live_db (project live) and test_db", " ".join(found["Evidence"]))
        self.lab.shoal("h1", "service", "scale", "test_db=0")
        self.expect(apps["test"], "db")
        report = self.why(apps["test"])
        self.assertIn("test_db", report)
        self.assertNotIn("live_db", report)
        self.lab.shoal("h1", "service", "rm", "test_db")
        self.assertEqual(self.resolve(apps["test"], "db"), set())
        self.assertIn('"shoal.reserved-names"',
                      self.lab.shoal("h1", "service", "inspect", "test_app").stdout)
        self.lab.shoal("h1", "service", "update", "-d", "--label-rm", "shoal.reserved-names",
                       "test_app")
        self.expect(apps["test"], "db", "live_db")

    def test_a_hostname_does_not_bypass_the_health_check(self):
        self.container("h1", "client", self.network("net", "--ipv6"))
        for name, hostname in (("shop_api", "api"), ("db", "db-{{.Task.Slot}}")):
            self.lab.shoal("h1", "service", "create", "-d", "--name", name, "--hostname", hostname,
                           "--network", f"name=net,alias={name[-3:]}", "--health-cmd", "false",
                           "--health-start-period", "1h", "--no-resolve-image", "box:1")
            self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)
        task = wait_until(lambda: self.lab.shoal("h1", "service", "ps", "-q", "--no-trunc",
                                                 "shop_api").stdout.strip(), "there is a task")
        for name in (f"shop_api.1.{task}", "db-1"):
            wait_until(lambda n=name: self.resolve("client", n), f"{name} resolves while starting")
        self.expect("client", "api", "shop_api")
        self.assertEqual(self.resolve("client", "tasks.api"), set())

    def two_projects(self, network, host_of_live):
        for project in self.PROJECTS:
            self.container("h1", f"{project}-app", network, project)
        self.container(host_of_live, "live-db", network, "live", "--network-alias", "db")
        self.expect("test-app", "db", "live-db")
        self.container("h1", "test-db", network, "test", "--network-alias", "db", verb=["create"])
        self.expect("test-app", "db")
        self.assertIn("project test that is not running", " ".join(self.why("test-app").split()))
        self.lab.shoal("h1", "start", "test-db")
        for project in self.PROJECTS:
            self.expect(f"{project}-app", "db", f"{project}-db")

    def test_containers_on_an_overlay(self):
        self.two_projects(self.network("shared", "--ipv6"), "h2")
        self.lab.shoal("h1", "rm", "-f", "test-db")
        self.assertEqual(self.resolve("test-app", "db"), set())
        self.lab.shoal("h1", "rm", "-f", "test-app")
        self.container("h1", "test-app", "shared", "test")
        self.expect("test-app", "db", "live-db")

    @slow
    def test_containers_on_a_bridge_and_after_a_restart(self):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "--ipv6", "local")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "local")
        self.two_projects("local", "h1")
        self.container("h1", "outsider", "local")
        self.lab("restart", "h1")
        self.expect("test-app", "db", "test-db")
        self.expect("outsider", "db", "live-db", "test-db")
        self.lab.shoal("h1", "stop", "test-db")
        self.expect("test-app", "db")
        self.lab.shoal("h1", "rm", "test-db")
        self.lab("restart", "h1")
        self.expect("outsider", "db", "live-db")
        self.assertEqual(self.resolve("test-app", "db"), set())


if __name__ == "__main__":
    main()
