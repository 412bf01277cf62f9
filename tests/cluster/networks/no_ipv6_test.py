#!/usr/bin/env python3
"""A cluster in which h1's daemon finds no IPv6 in its kernel, h2 has disabled IPv6 by sysctl, and
h3 has IPv6. tests/vm/ipv4_kernel_test.py covers a kernel that really lacks it."""
import sys
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from lab import SOURCE, run, wait_until
from shop import ShopTest
from workload import Workload

NO_IPV6 = "IPv6 is disabled in this host's kernel"


class MixedHosts(ShopTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab("stop", "h1", "h2")
        run(sys.executable, "-B",
            SOURCE / "tests/cluster/programs/deny_ipv6.py", cls.lab.PROGRAM, "start",
            "h1", env=cls.lab.environment, cwd=SOURCE)
        cls.lab.on("h2", "sh", "-c", "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")
        cls.lab("start", "h2")
        cls.lab.up(cls.HOSTS, managers=2)

    def test_the_routing_mesh_sends_ipv6_clients_only_to_nodes_with_ipv6(self):
        self.who("web", "--mode", "global", "--publish", "8080:80", "--stop-grace-period", "0s")
        for host in self.hosts:
            wait_until(lambda h=host: {self.asked(h)[1][:2] for _ in range(15)} == set(self.hosts),
                       f"{host} forwards IPv4 to all nodes")
        address = self.lab.env("h3")["ADDRESS6"]
        self.outside("ip", "address", "add", address.split("::")[0] + "::fa/64", "dev", "fabric",
                     "nodad")
        answers = self.outside("curl", "-sS", "--fail-early", "--noproxy", "*", "--max-time", 5,
                               "--write-out", r"\n", *[f"http://[{address}]:8080/"] * 30).stdout
        self.assertEqual({line.split()[1][:2] for line in answers.splitlines()}, {"h2", "h3"})
        for host in self.hosts:
            self.assertFalse(self.lab.json(host, "status", "--json").get("Warnings"), host)
            self.assertNotIn("cannot reach the desired state",
                             Path(self.lab.env(host)["LOG"]).read_text())

    def test_the_gateway_bridge_has_no_ipv6_where_the_host_has_none(self):
        self.network("outbound")
        for host in self.hosts:
            workload = Workload(self, host, f"on-{host}").attach("outbound")
            workload.wait_to_reach(self.client)
            routes = workload.run("ip", "-6", "route", "show", "default").stdout
            self.assertEqual(bool(routes), host == "h3", host)

    def test_asking_for_ipv6_is_refused(self):
        self.network("dual", "--ipv6")
        netns = Workload(self, "h1", "dual").netns
        for command in (("network", "create", "-d", "bridge", "--ipv6", "six"),
                        ("attach", "dual", "--netns", netns, "--name", "dual")):
            self.assertIn(NO_IPV6, self.lab.shoal("h1", *command, check=False).stderr)


if __name__ == "__main__":
    main()
