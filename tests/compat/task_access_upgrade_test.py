#!/usr/bin/env python3
"""The settings that Swarm lacks need upgraded managers, and a worker of 0.3.0 applies them."""
from releases import BIN, RELEASES
from docker_api import DockerTest
from lab import main
from task_access_test import CONFINED, UNCONFINED, TaskAccess
from upgrade_test import ReleasedLab


class TaskAccessUpgrade(TaskAccess, ReleasedLab, DockerTest):
    RELEASE = RELEASES[2]
    HOSTS = 3
    MANAGERS = 2

    def new_shoal(self, host, *arguments, check=True):
        return self.lab.on(host, BIN / "shoal", *arguments, check=check)

    def test_they_are_refused_until_the_managers_are_upgraded(self):
        self.upgrade_manager("h1")
        refused = self.create_service("--privileged", shoal=self.new_shoal, check=False)
        self.assertIn("Privileged in a service, because manager h2 runs an older", refused.stderr)
        self.upgrade_manager("h2")
        for flags in (CONFINED, UNCONFINED):
            self.create_service("--constraint", "node.hostname==h3", *flags, shoal=self.new_shoal)
            self.assert_like_container(self.new_task("shop_app"), *flags, host="h3")
            self.shoal("service", "rm", "shop_app")


if __name__ == "__main__":
    main()
