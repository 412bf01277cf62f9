#!/usr/bin/env python3
"""Neither the fast path nor shoal_gwbridge leads around `shoal.allow.in`."""
import json
import os
import tempfile
from unittest import mock

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from fast_path import PORT, FastPathTest
from lab import wait_until
from workload import Workload

ALLOWED = "container:client"


class Task(Workload):
    """The namespace of the one task of a new service on h2."""

    def __init__(self, test, name, *flags):
        lab = test.lab
        lab.shoal("h1", "service", "create", "-d", "--name", name, "--network", "red",
                  "--constraint", "node.hostname==h2", "--stop-signal", "KILL", *flags,
                  "busybox", "sleep", "3600")
        test.addCleanup(wait_until, lambda: not lab.shoal("h2", "ps", "-q", "-f", f"name={name}")
                        .stdout, f"{name} is gone")
        test.addCleanup(lab.shoal, "h1", "service", "rm", "-d", name)
        container = wait_until(lambda: lab.shoal("h2", "ps", "-q", "-f", f"name={name}").stdout,
                               f"{name} runs", lab.COMMAND_SECONDS)
        shown = lab.json("h2", "inspect", container.strip())[0]
        super().__init__(test, "h2", name)
        lab.on("h2", "ip", "netns", "del", name)
        lab.on("h2", "ip", "netns", "attach", name, shown["State"]["Pid"])
        network, = shown["NetworkSettings"]["Networks"].values()
        self.address = network["IPAddress"]

    def ifname(self, network=None):
        return json.loads(self.run("ip", "-j", "route", "get", self.test.client.ip4())
                          .stdout)[0]["dev"]


class PolicyPaths(FastPathTest, DockerTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        config = cls.enterClassContext(tempfile.NamedTemporaryFile("w", suffix=".toml"))
        print("overlay-fast-path = true", file=config, flush=True)
        with mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=config.name):
            super(FastPathTest, cls).setUpClass()

    def setUp(self):
        self.network("red")
        self.red = self.lab.json("h1", "network", "inspect", "red")[0]
        self.client = Workload(self, "h1", "client").attach("red")
        self.server = Task(self, "db", "--label", f"shoal.allow.in={ALLOWED}")

    def allow(self, rules):
        self.lab.shoal("h1", "service", "update", "-d", "--label-add", f"shoal.allow.in={rules}",
                       "db")

    def start_fast_stream(self):
        wait_until(lambda: self.client.probe(self.server.address, PORT) == "open", "it is allowed")
        self.stream = self.client.stream(self.server.address, PORT)
        self.assertEqual(self.stream.stdout.readline(), "ready\n")
        self.wait_for_fast()

    def test_a_change_resets_a_connection_on_the_fast_path(self):
        self.server.serve("echo", PORT)
        self.start_fast_stream()
        self.allow(f"{ALLOWED}:{PORT}")
        wait_until(lambda: self.client.probe(self.server.address) == "lost", "port 9 is closed")
        self.wait_for_fast()
        self.allow("none")
        wait_until(lambda: self.stream.poll() is not None, "the connection ends")
        self.assertIn("ConnectionResetError", self.stream.stderr.read())

    def test_a_connection_whose_socket_stays_loses_the_fast_path(self):
        # The socket has an allowed port, so the daemon does not abort it.
        self.server.run("nft", "add table ip own; "
                        "add chain ip own c { type nat hook prerouting priority 0; }; "
                        f"add rule ip own c tcp dport {PORT} redirect to {PORT + 1}")
        self.server.serve("echo", PORT + 1)
        self.start_fast_stream()
        self.allow(f"{ALLOWED}:{PORT + 1}")
        self.wait_for_stall()

    def test_a_neighbor_on_the_gateway_bridge_does_not_reach_the_task(self):
        self.server.serve("echo", PORT)
        neighbor = Task(self, "neighbor")
        route = json.loads(self.server.run("ip", "-j", "route", "get", "192.0.2.1").stdout)[0]
        own = json.loads(neighbor.run("ip", "-j", "route", "get", "192.0.2.1").stdout)[0]
        self.assertTrue(neighbor.reaches(route["gateway"]))
        for address in (route["prefsrc"], self.server.address):
            for way in (("dev", own["dev"]), ("via", route["gateway"])):
                neighbor.run("ip", "route", "replace", address, *way)
                self.assertEqual(neighbor.probe(address, PORT), "lost", (address, way))


if __name__ == "__main__":
    main()
