#!/usr/bin/env python3
"""One cluster of the oldest kernel that Debian serves, the default one, and the newest.

The kernels stay in build/vm-kernels. Delete that directory to test with Debian's current ones.
"""
import itertools
import re
import sys
from pathlib import Path

from outer import SLOW_SECONDS, OuterTest, main

HOSTS = ("h1", "h2", "h3")
OVERLAYS = {"clear": ("-o", "encrypted=false"), "tunnel": (),
            "esp": ("-o", "encrypted", "-o", "encryption=esp")}
SERVE = ("busybox", "httpd", "-f", "-h", "/etc")


class Kernels(OuterTest):
    def fetch(self, host, target):
        """Requests a page from the host's container. The page is the server's host name."""
        return self.vm.shoal(host, "exec", f"box-{host}", "timeout", 20, "wget", "-qO-",
                             f"http://{target}/hostname", check=False).stdout.strip()

    def reaches(self, host, target, name):
        self.wait(lambda: self.fetch(host, target) == name, f"{host} reaches {target}")

    def step_up(self):
        self.vm("up", 3, "--kernel", "h1=oldoldstable", "--kernel", "h3=unstable",
                timeout=SLOW_SECONDS)
        releases = [self.vm.on(host, "uname", "-r").stdout.strip() for host in HOSTS]
        print("kernels:", *releases, file=sys.stderr)
        old, default, new = ([int(part) for part in re.findall(r"\d+", release)[:2]]
                             for release in releases)
        self.assertTrue(old < default < new, releases)

    def step_overlays(self):
        for name, options in OVERLAYS.items():
            self.vm.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *options,
                          name)
        for host in HOSTS:
            self.vm.shoal(host, "run", "-d", "--name", f"box-{host}", "--hostname", host,
                          *(f"--network={name}" for name in OVERLAYS), *SERVE)
        for name, (host, peer) in itertools.product(OVERLAYS, itertools.permutations(HOSTS, 2)):
            self.reaches(host, f"box-{peer}.{name}", peer)

    def step_attach_a_namespace_to_the_tunnel(self):
        """Old kernels overwrite the gso_max_size of a new veth peer. No repair may be needed."""
        for host in HOSTS:
            self.vm.on(host, "ip", "netns", "add", "plain")
            self.vm.shoal(host, "attach", "tunnel", "--netns=/run/netns/plain", f"--name=ns-{host}")
            printed = self.vm.on(host, "ip", "-n", "plain", "-d", "link", "show", "eth0").stdout
            self.assertLess(int(re.search(r"gso_max_size (\d+)", printed)[1]), 65536, host)

    def step_virtual_ip_and_routing_mesh(self):
        self.vm.shoal("h1", "service", "create", "--name", "web", "--hostname", "web", "--network",
                      "clear", "--publish", "8080:80", "--constraint", "node.hostname==h1",
                      "--stop-grace-period", "0s", *SERVE)
        for host in HOSTS:
            self.reaches(host, "web", "web")
        for host, peer in itertools.permutations(HOSTS, 2):
            url = f"{self.vm.env(peer)['ADDRESS']}:8080/hostname"
            self.wait(lambda: self.vm.on(host, "curl", "-sm", 20, url).stdout == "web\n",
                      f"{host} reaches the port on {peer}")

    def step_policy(self):
        for host in HOSTS:
            self.vm.shoal(host, "run", "-d", "--name", f"guarded-{host}", "--hostname", "guarded",
                          "--network", "clear", "--label", "shoal.allow.in=container:box-h2",
                          *SERVE)
        for host in HOSTS:
            self.reaches("h2", f"guarded-{host}", "guarded")
        for host, peer in (("h1", "h3"), ("h3", "h1")):
            self.assertEqual(self.fetch(host, f"guarded-{peer}"), "")

    def step_ipvlan(self):
        for number, host in enumerate(HOSTS, 1):
            self.vm.shoal(host, "network", "create", "-d", "ipvlan", "-o", "parent=eth0.10",
                          "--subnet", "172.29.10.0/24", "lan")
            self.vm.shoal(host, "network", "connect", "--ip", f"172.29.10.1{number}", "lan",
                          f"box-{host}")
        for host, peer in itertools.permutations(HOSTS, 2):
            self.reaches(host, f"172.29.10.1{peer[1:]}", peer)

    def step_nothing_was_repaired(self):
        for host in HOSTS:
            self.assertNotIn("repaired kernel state", Path(self.vm.env(host)["LOG"]).read_text())

    def test_a_mixed_cluster(self):
        self.run_steps(self.step_up, self.step_overlays,
                       self.step_attach_a_namespace_to_the_tunnel,
                       self.step_virtual_ip_and_routing_mesh, self.step_policy, self.step_ipvlan,
                       self.step_nothing_was_repaired)


if __name__ == "__main__":
    main()
