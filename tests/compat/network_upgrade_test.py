#!/usr/bin/env python3
"""A swarm-scoped bridge waits for all managers, and its tasks wait for an upgraded worker."""
from releases import BIN, RELEASES
from docker_api import DockerTest
from lab import main, wait_until
from upgrade_test import ReleasedLab


class NetworkUpgrade(ReleasedLab, DockerTest):
    RELEASE = RELEASES[1]
    HOSTS = 3
    MANAGERS = 2

    def create(self, host, check=True):
        return self.lab.on(host, BIN / "shoal", "network", "create", "-d", "bridge", "--scope",
                           "swarm", "--attachable", "--subnet", "172.27.0.0/24", "near",
                           check=check)

    def test_no_older_node_gets_the_network_wrong(self):
        self.upgrade_manager("h1")
        refused = self.create("h1", check=False)
        self.assertRegex(refused.stderr, "upgrade it first|not supported yet")
        self.upgrade_manager("h2")
        wait_until(lambda: self.create("h1"), "all managers report their version")

        self.lab.shoal("h1", "service", "create", "-d", "--name", "app", "--no-resolve-image",
                       "--network", self.api("GET", "/networks/near")["Id"],
                       "--constraint", "node.role==worker", "busybox", "sleep", "1000")
        wait_until(lambda: "too old for swarm-scoped" in self.lab.shoal(
            "h1", "service", "ps", "--no-trunc", "app").stdout, "the task waits")
        wait_until(lambda: self.lab.shoal("h3", "network", "inspect", "near"), "h3 knows it")
        attached = self.docker("run", "--rm", "--network", "near", "busybox", "true", host="h3",
                               check=False)
        self.assertIn("upgrade shoald there", attached.stderr)

        self.replace_daemon("h3", BIN)
        task = wait_until(lambda: self.docker("ps", "-q", host="h3").stdout.strip(), "it runs")
        self.assertIn(" 172.27.0.2/24",
                      self.docker("exec", task, "ip", "address", host="h3").stdout)


if __name__ == "__main__":
    main()
