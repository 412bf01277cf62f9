#!/usr/bin/env python3
"""Shoal's resolver and VIP rules beside Docker's own, in the containers of a stock dockerd."""
import re
import sys

import search_path  # noqa: F401
import containers
import dockerd
import lab
from lab import SOURCE, slow, wait_until
from names_test import UPSTREAM

PAGE = "the page\n"
HOST_ANSWER, OWN_ANSWER = "192.0.2.1", "192.0.2.7"
TRANSPORTS = ("+notcp", "+tcp")
# Docker 29 writes these rules with its nftables backend.
NATIVE_RULES = """delete table ip nat
table ip docker-dns {{
  chain dns-dnat {{
    type nat hook output priority -100
    ip daddr 127.0.0.11 udp dport 53 dnat to 127.0.0.11:{udp}
    ip daddr 127.0.0.11 tcp dport 53 dnat to 127.0.0.11:{tcp}
  }}
  chain dns-snat {{
    type nat hook postrouting priority 100
    ip saddr 127.0.0.11 udp sport {udp} snat to :53
    ip saddr 127.0.0.11 tcp sport {tcp} snat to :53
  }}
}}
"""


class Container:
    """Runs the host's programs in a container's network namespace, also while dockerd is down."""

    def __init__(self, docker, name, *flags):
        docker("run", "-d", "--name", name, *flags, "box", "sleep", "600")
        self.pid = docker("inspect", "-f", "{{.State.Pid}}", name).stdout.strip()

    def run(self, *command, check=True):
        return lab.run("nsenter", "-t", self.pid, "-n", *command, check=check).stdout

    def dig(self, *question):
        return self.run("dig", "@127.0.0.11", "+time=10", "+tries=1", *question, check=False)

    def answer(self, *question):
        return self.dig("+short", *question).strip()

    def status(self, *question):
        return "".join(re.findall(r"status: (\w+)", self.dig(*question)))

    def tables(self):
        return sorted(re.findall(r"shoal\S*", self.run("nft", "list", "tables")))


class SharedResolver(containers.ContainerdTest):
    """The service `web` runs on h1. dockerd runs on h2, with `client` on `blue` and on `local`."""
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        containers.root_file_system(cls.files / "root.tar")
        cls.lab.shoal("h1", "import", cls.files / "root.tar", "box")
        for network in ("blue", "green"):
            cls.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", network)
        cls.lab.shoal("h1", "service", "create", "--name", "web", "--network", "blue",
                      "--constraint", "node.hostname==h1", "box", "httpd", "-f", "-h", "/www")
        service = cls.lab.json("h1", "service", "inspect", "web")[0]
        cls.vip = service["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
        cls.start_upstream("h2", "python3", "-c", UPSTREAM, "127.0.0.1", HOST_ANSWER)
        cls.lab.on("h2", "sh", "-c", "echo nameserver 127.0.0.1 >/etc/resolv.conf")
        cls.docker = dockerd.LabDockerd(cls.lab, "h2", live_restore=True)
        cls.addClassCleanup(cls.docker.close)
        for network in ("blue", "green"):
            cls.docker("network", "create", "-d", "shoal", "--ipam-driver", "shoal", network)
        cls.docker("network", "create", "local")
        cls.neighbor = Container(cls.docker, "neighbor", "--network", "local")
        cls.neighbor_ip = cls.neighbor.answer("neighbor")
        cls.client = Container(cls.docker, "client", "--network", "blue")
        cls.docker("network", "connect", "--link", "neighbor:linked", "local", "client")

    @classmethod
    def start_upstream(cls, host, *command):
        process = cls.lab.start(host, *command)
        cls.addClassCleanup(process.communicate)
        cls.addClassCleanup(process.kill)
        assert process.stdout.readline() == "ready\n"

    def setUp(self):
        self.wait_for_both_resolvers(self.client)

    def wait_for_both_resolvers(self, container):
        wait_until(lambda: container.answer("web") == self.vip, "Shoal's resolver answers")
        wait_until(lambda: container.answer("neighbor") == self.neighbor_ip,
                   "Docker's resolver answers")

    def container(self, name, *flags):
        self.addCleanup(self.docker, "rm", "-f", name)
        return Container(self.docker, name, *flags)

    def counters(self):
        return self.lab.json("h2", "status", "--json")["Counters"]

    def test_each_resolver_answers_its_names(self):
        task = wait_until(lambda: self.client.answer("tasks.web."), "the task has an address")
        for transport in TRANSPORTS:
            for name, address in (("web", self.vip), ("WEB.blue", self.vip),
                                  ("neighbor", self.neighbor_ip), ("linked", self.neighbor_ip),
                                  ("www.example", HOST_ANSWER)):
                if (name, transport) != ("www.example", "+tcp"):  # That upstream has no TCP.
                    self.assertEqual(self.client.answer(transport, name), address, name)
            self.assertRegex(self.client.answer(transport, "-x", task), r"^web\.1\..*blue\.$")
            self.assertEqual(self.client.answer(transport, "-x", self.neighbor_ip),
                             "neighbor.local.")

    def test_a_container_reaches_a_service_with_its_first_request(self):
        for flags in ((), ("--dns-search", "blue", "--dns-option", "ndots:2")):
            fetched = self.docker("run", "--rm", "--network", "blue", *flags, "box",
                                  "wget", "-qO-", "http://web/")
            self.assertEqual(fetched.stdout, PAGE)

    def test_dockers_answers_are_not_cached(self):
        self.assertEqual(self.client.answer("neighbor"), self.neighbor_ip)
        self.docker("rename", "neighbor", "renamed")
        self.addCleanup(self.docker, "rename", "renamed", "neighbor")
        self.assertEqual(self.client.answer("neighbor"), HOST_ANSWER)

    def test_the_dns_flag_of_docker_applies(self):
        self.start_upstream("h2", "nsenter", "-t", self.neighbor.pid, "-n", "python3", "-B",
                            SOURCE / "tests/cluster/programs/dns_upstream.py")
        own = self.container("own", "--network", "local", "--dns", self.neighbor_ip)
        self.docker("network", "connect", "blue", "own")
        self.assertEqual(own.answer("web"), self.vip)
        self.assertEqual(own.answer("www.example"), OWN_ANSWER)
        self.assertEqual(len(own.answer("+tcp", "cut.example").split()), 100)

    @slow
    def test_a_forwarding_loop_ends(self):
        looping = self.container("looping", "--network", "blue", "--dns", "127.0.0.11")
        wait_until(lambda: looping.answer("web") == self.vip, "Shoal's resolver answers")
        before = self.counters()
        self.assertEqual(looping.status("www.example"), "SERVFAIL")
        after = self.counters()
        self.assertEqual(after["dns_forwards_refused_total"], before["dns_forwards_refused_total"])

    def test_docker_answers_while_shoald_is_down(self):
        for end in ("stop", "kill"):
            self.lab(end, "h2")
            try:
                # The fixed port makes the queries share one conntrack entry.
                for flags in (("-b", "127.0.0.1#5300"), ("+tcp",)):
                    self.assertEqual(self.client.answer(*flags, "neighbor"), self.neighbor_ip)
                self.assertEqual(self.client.answer("web"), HOST_ANSWER)
                self.assertEqual(self.client.run("busybox", "wget", "-qO-", self.vip), PAGE)
            finally:
                self.lab("start", "h2")
            wait_until(lambda: self.client.answer("-b", "127.0.0.1#5300", "web") == self.vip,
                       f"Shoal's resolver takes over after a {end}")

    @slow
    def test_shoal_answers_while_dockerd_is_down(self):
        before = self.counters()
        self.docker.kill()
        try:
            for transport in TRANSPORTS:
                self.assertEqual(self.client.answer(transport, "web"), self.vip)
                self.assertEqual(self.client.status(transport, "www.example"), "SERVFAIL")
        finally:
            self.docker.start()
        after = self.counters()
        self.assertEqual(after["dns_forward_failures_total"], before["dns_forward_failures_total"])
        self.assertGreater(after["dns_runtime_failures_total"],
                           before["dns_runtime_failures_total"])
        self.wait_for_both_resolvers(self.client)

    @slow
    def test_rules_follow_the_networks_and_are_repaired(self):
        guest = self.container("guest", "--network", "local")
        for network in ("green", "blue"):
            self.docker("network", "connect", network, "guest")
        self.assertEqual(guest.answer("web"), self.vip)
        self.assertEqual(guest.run("busybox", "wget", "-qO-", self.vip), PAGE)

        if "table ip nat" in guest.run("nft", "list", "tables"):  # It is not iptables-legacy.
            rules = guest.run("iptables", "-t", "nat", "-S", "DOCKER_OUTPUT")
            ports = dict(re.findall(r"-p (\w+) .* 127.0.0.11:(\d+)", rules))
            guest.run("nft", NATIVE_RULES.format(**ports))
        guest.run("nft", "flush", "table", "ip", "shoal-dns-shared")
        self.wait_for_both_resolvers(guest)

        self.docker("network", "disconnect", "blue", "guest")
        self.assertEqual(guest.answer("web"), HOST_ANSWER)
        self.assertIn("shoal-dns-shared", guest.tables())
        self.docker("network", "disconnect", "green", "guest")
        wait_until(lambda: not guest.tables(), "Shoal's tables are removed")
        self.assertNotIn("shoald", guest.run("ss", "-Hlntup"))
        self.assertEqual(guest.answer("neighbor"), self.neighbor_ip)


if __name__ == "__main__":
    if dockerd.missing():
        print(f"SKIPPED: not installed: {dockerd.missing()}", file=sys.stderr)
        sys.exit(lab.SKIPPED)
    containers.main()
