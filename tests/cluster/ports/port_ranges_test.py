#!/usr/bin/env python3
"""Ranges of 10,000 published ports work, and never use up the daemon's file descriptors."""
import os
import resource

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from published import PublishedTest, both_protocols, failures

RANGE = "10000-19999"
SAMPLES = (10000, 14321, 19999)


class PortRanges(PublishedTest):
    def places(self, host):
        return [f"{self.addresses[host]}:{port}" for port in SAMPLES]

    def assert_forwards(self, entry, client):
        self.assertEqual(self.wait_for_answers(client, (), "", *self.places(entry)),
                         {self.addresses[client]})

    def remove_service(self, name):
        self.lab.shoal("h1", "service", "rm", name, check=False)
        for host in self.hosts:
            wait_until(lambda h=host: self.descriptors(h) < 200 and not self.warning_codes(h),
                       f"{host} releases the ports")

    def descriptors(self, host):
        return len(os.listdir(f"/proc/{self.lab.env(host)['PID']}/fd"))

    def test_a_service_on_the_routing_mesh(self):
        self.addCleanup(self.remove_service, "media")
        task = self.idle_service("media", "h2", *both_protocols(f"{RANGE}:{RANGE}"))
        self.addCleanup(self.serve("h2", task, *SAMPLES))
        self.assert_forwards("h1", "h2")
        self.lab("restart", "h1")
        wait_until(lambda: self.descriptors("h1") > 1000, "h1 reserves the ports again")
        self.assert_forwards("h1", "h2")
        self.assertIn(f"*:{RANGE}->{RANGE}/udp", self.lab.shoal("h1", "service", "ls").stdout)
        (shown,) = self.lab.json("h1", "service", "inspect", "media")
        self.assertEqual(len(shown["Endpoint"]["Ports"]), 20000)

    @slow
    def test_a_service_in_host_mode(self):
        self.addCleanup(self.remove_service, "media")
        task = self.idle_service("media", "h2",
                                 *both_protocols(f"mode=host,published={RANGE},target={RANGE}"))
        self.addCleanup(self.serve("h2", task, *SAMPLES))
        self.assert_forwards("h2", "h1")
        self.lab("restart", "h2")
        wait_until(lambda: self.descriptors("h2") > 1000, "h2 reserves the ports again")
        self.assert_forwards("h2", "h1")
        self.assertEqual(self.running("media"), ["h2"])

    @slow
    def test_host_mode_ports_that_form_no_range(self):
        self.addCleanup(self.remove_service, "media")
        task = self.idle_service("media", "h2",
                                 *both_protocols(f"mode=host,published={RANGE},target=80"))
        self.addCleanup(self.serve("h2", task, 80))
        self.assert_forwards("h2", "h1")

    def test_a_container_under_a_low_limit_of_open_files(self):
        self.addCleanup(self.lab, "restart", "h2")
        resource.prlimit(int(self.lab.env("h2")["PID"]), resource.RLIMIT_NOFILE, (1024, 1024))
        self.lab.shoal("h2", "run", "-d", "--name", "media", "--entrypoint", "sleep",
                       *both_protocols(f"{RANGE}:{RANGE}"), "shop", "1000")
        self.addCleanup(self.lab.shoal, "h2", "rm", "-f", "media", check=False)
        self.addCleanup(self.serve("h2", self.inside("h2", "media"), *SAMPLES))
        self.assert_forwards("h2", "h1")
        self.assertLess(self.descriptors("h2"), 512)
        self.assertIn("ports-not-reserved", self.warning_codes("h2"))
        refused = self.lab.shoal("h2", "run", "-d", "--rm", "-p", "19999:80", "shop", check=False)
        self.assertIn("is already published", refused.stderr)
        self.lab.shoal("h2", "rm", "-f", "media")
        wait_until(lambda: "ports-not-reserved" not in self.warning_codes("h2"), "it clears")

    @slow
    def test_a_range_that_covers_the_ephemeral_ports(self):
        setting = "net.ipv4.ip_local_port_range"
        usual = self.lab.on("h2", "sysctl", "-n", setting).stdout.strip()
        self.addCleanup(self.lab.on, "h2", "sysctl", "-w", f"{setting}={usual}")
        self.lab.on("h2", "sysctl", "-w", f"{setting}=40000 40999")
        # The daemon's connection to the manager now has one of these ports.
        self.lab("restart", "h2")
        self.addCleanup(self.remove_service, "media")
        task = self.idle_service("media", "h2", *both_protocols(
            "mode=host,published=40000-40999,target=40000-40999"))
        self.addCleanup(self.serve("h2", task, 40500))
        self.wait_for_answers("h1", (), "", f"{self.addresses['h2']}:40500")
        self.assertIn("ports-not-reserved", self.warning_codes("h2"))
        self.addCleanup(self.serve("h1", (), 9000))
        self.wait_for_answers("h2", (), "", f"{self.addresses['h1']}:9000")

    @slow
    def test_the_mesh_reserves_its_ports_when_the_limit_rises(self):
        self.addCleanup(self.lab, "restart", "h2")
        pid = int(self.lab.env("h2")["PID"])
        _, hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (512, hard))
        self.addCleanup(self.remove_service, "media")
        task = self.idle_service("media", "h2", "-p", "10000-10299:80")
        self.addCleanup(self.serve("h2", task, 80))
        wait_until(lambda: "ports-not-reserved" in self.warning_codes("h2"), "the warning appears")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (hard, hard))
        wait_until(lambda: "ports-not-reserved" not in self.warning_codes("h2"), "it clears")
        wait_until(lambda: "::1:10299/tcp" not in failures(self.ask("h2", (), "", "::1:10299")),
                   "the last port answers on [::1]")

    def test_too_many_ports_are_refused(self):
        address = "[fd00:1111:2222:3333:4444:5555:6666:7777]"
        for flags, error in ((("--client-affinity", "-p", f"{RANGE}:80"), "at most 1024"),
                             (("-p", f"{address}:1-32000:80"), "omit the address"),
                             (("-p", "1-40000:80"), "the limit is 32768")):
            refused = self.lab.shoal("h1", "service", "create", "-d", *flags, "shop", check=False)
            self.assertIn(error, refused.stderr)
        self.assertEqual(self.lab.shoal("h1", "service", "ls", "-q").stdout, "")


if __name__ == "__main__":
    main()
