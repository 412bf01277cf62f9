#!/usr/bin/env python3
"""Dynamic allocation avoids the fixed address of a container that does not run."""
import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest

SLEEP = ("busybox", "sleep", "600")


class FixedAddresses(DockerTest):
    HOSTS = 2

    def create(self, host, network, *flags):
        made = self.docker("create", "--network", network, *flags, *SLEEP, host=host).stdout.strip()
        self.addCleanup(self.docker, "rm", "-f", made, host=host, check=False)
        return made

    def start(self, host, container):
        """Returns the container's address."""
        self.docker("start", container, host=host)
        template = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
        return self.docker("inspect", "-f", template, container, host=host).stdout.strip()

    def check(self, driver, prefix, neighbor):
        network = f"on-{driver}"
        self.docker("network", "create", "-d", driver, "--attachable", "--subnet",
                    f"{prefix}.0/24", network)
        kept, _, removed = (self.create("h1", network, "--ip", f"{prefix}.{n}") for n in (2, 3, 4))
        self.docker("rm", removed)
        self.lab("stop", "h1")
        self.lab("start", "h1")
        self.docker("ps")
        self.assertEqual(self.start(neighbor, self.create(neighbor, network)), f"{prefix}.4")
        self.assertEqual(self.start("h1", kept), f"{prefix}.2")
        # As in Docker, another container may still ask for such an address.
        rival = self.create(neighbor, network, "--ip", f"{prefix}.3")
        self.assertEqual(self.start(neighbor, rival), f"{prefix}.3")

    def test_on_a_bridge(self):
        self.check("bridge", "172.30.0", neighbor="h1")

    def test_on_an_overlay_with_a_neighbor_on_another_host(self):
        self.check("overlay", "10.30.0", neighbor="h2")


if __name__ == "__main__":
    main()
