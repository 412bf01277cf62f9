#!/usr/bin/env python3
"""Pinned images and registry credentials while a cluster of 0.1.0 is upgraded."""
import json
import tempfile
from pathlib import Path

from releases import BIN, RELEASES
from containers import ContainerdTest, root_file_system
from lab import main, wait_until
from registry import Registry, docker_archive
from upgrade_test import ReleasedLab


class PinningUpgrade(ReleasedLab, ContainerdTest):
    """h1 and h2 are managers, and h3 is a worker."""
    RELEASE = RELEASES[0]
    HOSTS = 3
    MANAGERS = 2

    def current(self, *words):
        """Runs this build's command line on h1."""
        return self.lab.on("h1", "env", f"DOCKER_CONFIG={self.logins}", BIN / "shoal", *words,
                           check=False)

    def image_of(self, service):
        document = json.loads(self.current("service", "inspect", service).stdout)[0]
        return document["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]

    def test_nothing_is_stored_until_all_managers_understand_it(self):
        root = self.files / "root.tar"
        root_file_system(root)
        archive = docker_archive(self.files / "app.tar", "app:1", [root.read_bytes()])
        # The release pulls over plain HTTP only from the loopback address.
        for host in ("h3", "h1"):
            registry = Registry(self.lab, host, self.addCleanup)
            image = registry.push(f"docker-archive:{archive}", "app:1")
        self.logins = self.enterContext(tempfile.TemporaryDirectory())
        Path(self.logins, "config.json").write_text(registry.docker_config())
        self.lab.shoal("h1", "service", "create", "-q", "--name", "app", "--stop-signal", "KILL",
                       "--update-monitor", "200ms", "--constraint", "node.hostname==h3", image,
                       "sleep", "1000")
        send_login = ("service", "update", "-q", "--with-registry-auth", "app")
        pin = ("service", "update", "-q", "--image", image, "app")
        self.assertIn("does not support --with-registry-auth", self.current(*send_login).stderr)

        self.upgrade_manager("h1")
        wait_until(lambda: "manager h2 runs an older" in self.current(*send_login).stderr,
                   "only h2 is too old")
        self.assertEqual(self.current(*pin).returncode, 0)
        self.assertEqual(self.image_of("app"), image)

        self.upgrade_manager("h2")
        wait_until(lambda: "WARNING: node h3 runs an older" in self.current(*send_login).stderr,
                   "the managers store the login")
        # The command waits until the released worker runs the new task.
        self.assertEqual(self.current(*pin).returncode, 0)
        self.assertEqual(self.image_of("app"), f"{image}@{registry.digest('app:1')}")

        # The released command line sends the old pin back, together with the new image.
        self.assertEqual(self.lab.shoal("h1", "service", "ls", "--format", "{{.Image}}").stdout,
                         image + "\n")
        missing = f"{registry.address}/app:2"
        self.lab.shoal("h1", "service", "update", "-d", "--image", missing, "app")
        self.assertEqual(self.image_of("app"), missing)


if __name__ == "__main__":
    main()
