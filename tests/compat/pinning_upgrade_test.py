#!/usr/bin/env python3
"""Pinned images and registry credentials while a released cluster is upgraded."""
import json
import os
import tempfile
import unittest.mock
from pathlib import Path

from releases import BIN, SOURCE
from containers import ContainerdTest, root_file_system
from lab import main, run, wait_until
from registry import Registry, docker_archive
from upgrade_test import released_programs


class PinningUpgrade(ContainerdTest):
    """h1 and h2 are managers, and h3 is a worker."""
    HOSTS = 3
    MANAGERS = 2

    @classmethod
    def setUpClass(cls):
        # The lab starts the released daemons, and keeps using the released command line.
        cls.enterClassContext(
            unittest.mock.patch.dict(os.environ, SHOAL_BIN_DIR=str(released_programs())))
        super().setUpClass()

    def upgrade(self, host):
        run(self.lab.PROGRAM, "restart", host, cwd=SOURCE,
            env={**self.lab.environment, "SHOAL_BIN_DIR": str(BIN)})
        wait_until(lambda: not self.lab.shoal(host, "node", "ls").stderr, "a quorum")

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

        self.upgrade("h1")
        wait_until(lambda: "manager h2 runs an older" in self.current(*send_login).stderr,
                   "only h2 is too old")
        self.assertEqual(self.current(*pin).returncode, 0)
        self.assertEqual(self.image_of("app"), image)

        self.upgrade("h2")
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
