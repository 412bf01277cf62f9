#!/usr/bin/env python3
"""Containers of Podman, dockerd and Shoal share one encrypted overlay."""
import select
import signal
import subprocess

import search_path  # noqa: F401
from lab import SETTLE_SECONDS, SOURCE, wait_until
from runtimes import NETWORK, PAGE, RuntimesTest, main


class Mixed(RuntimesTest):
    def setUp(self):
        self.wait_until_all_reach_each_other()

    def connect(self, name, host, address):
        """Opens a connection to an echo server. It does not depend on the container's runtime."""
        pid = self.runtimes[name]("inspect", "-f", "{{.State.Pid}}", name).stdout.strip()
        client = subprocess.Popen(
            self.lab.command(host, "nsenter", "-t", pid, "-n", "socat", "-", f"TCP:{address}:7"),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=self.lab.environment,
            cwd=SOURCE)
        self.addCleanup(client.communicate)
        self.addCleanup(client.kill)
        return client

    def assert_echoes(self, clients, when):
        for path, client in clients.items():
            client.stdin.write(b"?")
            ready, _, _ = select.select([client.stdout], [], [], SETTLE_SECONDS)
            self.assertEqual(ready and client.stdout.read(1), b"?", f"{path}, {when}")

    def virtual_ip(self):
        service = self.lab.json("h1", "service", "inspect", "web")[0]
        return service["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]

    def address(self, name):
        template = "{{.NetworkSettings.Networks.%s.IPAddress}}" % NETWORK
        return self.runtimes[name]("inspect", "-f", template, name).stdout.strip()

    def test_the_service_is_reached_at_its_virtual_ip(self):
        for name in self.runtimes:
            self.assertIn(self.virtual_ip(), self.inside(name, "nslookup", "-type=a", "web").stdout)
            self.assertEqual(self.fetch(name, self.virtual_ip()), PAGE)
        self.assertEqual(self.docker("info", "-f", "{{.Swarm.LocalNodeState}}").stdout,
                         "inactive\n")

    def test_a_new_container_reaches_the_service_with_its_first_request(self):
        for runtime in self.runtimes.values():
            fetched = runtime("run", "--rm", "--network", NETWORK, "box", "wget", "-qO-",
                              "http://web/")
            self.assertEqual(fetched.stdout, PAGE)

    def test_a_policy_tells_the_runtimes_containers_apart(self):
        update = ("h1", "service", "update", "-d", "web")
        self.addCleanup(self.lab.shoal, *update, "--label-rm", "shoal.allow.in")
        # A bare name matches only services.
        for rules, allowed in (("container:pod:80, dock", "pod"), ("container:dock, pod", "dock")):
            self.lab.shoal(*update, "--label-add", f"shoal.allow.in={rules}")
            wait_until(lambda: [name for name in self.runtimes if self.inside(
                name, "nc", "-w", "2", "web", "80", check=False).returncode == 0] == [allowed],
                f"only {allowed} reaches the service")

    def test_connections_outlive_restarts_of_the_daemons(self):
        clients = {"pod to web": self.connect("pod", "h2", self.virtual_ip()),
                   "dock to web": self.connect("dock", "h3", self.virtual_ip()),
                   "pod to dock": self.connect("pod", "h2", self.address("dock")),
                   "dock to pod": self.connect("dock", "h3", self.address("pod"))}
        self.assert_echoes(clients, "at first")
        for end, ending in (("stop", signal.SIGTERM), ("kill", signal.SIGKILL)):
            self.lab(end, "all")
            self.lab("start", "all")
            self.assert_echoes(clients, f"after a {end} of shoald")
            self.docker.kill(ending)
            self.assert_echoes(clients, f"during a {end} of dockerd")
            self.docker.start()
            self.assert_echoes(clients, f"after a {end} of dockerd")
        self.wait_until_all_reach_each_other()


if __name__ == "__main__":
    main()
