#!/usr/bin/env python3
"""A full name wins over the beginning of another object's ID."""
import json

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest
from workload import Workload


class NamePrecedence(DockerTest):
    HOSTS = 2

    def create(self, driver, name):
        created = self.lab.shoal("h1", "network", "create", "-d", driver, "--attachable",
                                 name).stdout.strip()
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", created)
        return created

    def test_a_new_overlay_wins_over_a_bridge(self):
        name = self.create("bridge", "other")[:5]
        request = ("--next", "-sf", "--unix-socket", "/run/shoal/docker.sock")
        both = (*request, "http://localhost/networks/create",
                "--json", json.dumps({"Name": name, "Driver": "overlay"}),
                *request, "-X", "DELETE", f"http://localhost/networks/{name}")
        self.lab.on("h1", "curl", "--fail-early", *(both * 100)[1:])
        self.docker("network", "inspect", "other")

    def test_a_service_does_not_take_a_bridges_name_for_an_overlays_id(self):
        name = self.create("overlay", "wide")[:5]
        self.create("bridge", name)
        self.addCleanup(self.docker, "service", "rm", "web", check=False)
        done = self.lab.shoal("h1", "service", "create", "-d", "--name", "web", "--replicas", 0,
                              "--no-resolve-image", "--network", name, "busybox", check=False)
        self.assertIn("only on this host", done.stderr)

    def test_the_name_of_an_endpoint_wins_on_any_host(self):
        self.create("bridge", "near")
        self.create("overlay", "far")
        bystander = Workload(self, "h1", "bystander").attach("near").attach("far")
        ids = {network: self.lab.shoal("h1", "endpoint", "ls", "-q", network).stdout
               for network in bystander.endpoints}
        for host, network in (("h1", "near"), ("h2", "far")):
            name = Workload(self, host, ids[network][:5]).attach("far").name
            self.assertEqual(self.lab.json("h1", "endpoint", "inspect", name)[0]["Name"], name)
        self.lab.shoal("h1", "detach", "far", name, check=False)
        self.assertIn("bystander", self.lab.endpoint_names("h1", "far"))

    def test_connect_prefers_the_name_of_a_container(self):
        self.create("bridge", "extra")
        # Containers are searched in the order of their IDs.
        first, second = sorted(self.docker("create", "busybox", "true").stdout.strip()
                               for _ in range(2))
        self.addCleanup(self.docker, "rm", first, second)
        self.docker("rename", second, first[:12])
        self.docker("network", "connect", "extra", first[:12])
        self.assertIn('"extra"', self.docker("inspect", second).stdout)


if __name__ == "__main__":
    main()
