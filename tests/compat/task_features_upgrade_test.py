#!/usr/bin/env python3
"""Services that 0.2.0 stored with engine labels or generic resources keep running, and a worker of
0.2.0 never gets a templated file."""
import json

from releases import BIN, RELEASES
from docker_api import DockerTest
from lab import main, wait_until
from task_features_test import SLEEPER, TaskFeatures, gpus
from upgrade_test import ReleasedLab


class TaskFeaturesUpgrade(TaskFeatures, ReleasedLab, DockerTest):
    RELEASE = RELEASES[1]
    HOSTS = 3
    MANAGERS = 2

    def new_shoal(self, *arguments, host="h1", check=True):
        return self.lab.on(host, BIN / "shoal", *arguments, check=check)

    def upgrade_manager(self, host):
        """The stored service raises a warning, so standard error is not empty."""
        self.replace_daemon(host, BIN)
        wait_until(lambda: self.shoal("node", "update", "--label-add", f"upgraded={host}", host,
                                      host=host), "a quorum")

    def deploy_shop(self, word):
        self.deploy({"app": {**SLEEPER, "environment": {"WORD": word}, "deploy": {
            "resources": gpus(1), "update_config": {"monitor": "300ms"},
            "placement": {"constraints": ["engine.labels.disk==ssd"]}}}})

    def remedies(self):
        """The leader raises the warning, and either manager may be the leader."""
        nodes = json.loads(self.new_shoal("node", "ls", "--json").stdout)
        return [each["Remedy"] for node in nodes for each in node["Health"]
                if each["Code"] == "setting-ignored"
                and "(gpu=1) are not reserved" in each["Cause"]]

    def create_template(self, host="h1", check=True):
        return self.new_shoal("config", "create", "--template-driver", "golang", "site",
                              self.write("site", "{{.Node.Hostname}}"), host=host, check=check)

    def upgrade_one_manager(self):
        """New features are refused while the leader would ignore them."""
        self.upgrade_manager("h2")
        service = ("service", "create", "-d", "--no-resolve-image", "--generic-resource", "gpu=1",
                   "busybox")
        for refused in (self.create_template("h1", False), self.create_template("h2", False),
                        self.new_shoal(*service, host="h2", check=False)):
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn("upgrade it", refused.stderr)

    def test_stored_services_keep_running(self):
        self.shoal("node", "update", "--label-add", "disk=ssd", "h3")
        self.deploy_shop("a")
        task = self.new_task("shop_app")
        self.upgrade_one_manager()
        self.upgrade_manager("h1")
        wait_until(self.remedies, "the warning about the unreserved resources")

        self.create_template()
        self.new_shoal("service", "create", "-d", "--no-resolve-image", "--name", "site",
                       "--config", "site", "--constraint", "node.hostname==h3",
                       "busybox", "sleep", "600")
        [pending] = wait_until(lambda: self.tasks("site", "pending"), "the task waits")
        self.assertIn("too old for templated secrets and configs", pending["Status"]["Err"])
        # The engine's label now differs from the node's label, which the constraint has matched.
        self.restart_with("h3", {"labels": ["disk=hdd"]}, SHOAL_BIN_DIR=str(BIN))
        self.assertEqual(self.inside(self.new_task("site"), "cat /site", "h3"), "h3")

        self.deploy_shop("a")
        self.assertEqual(self.new_task("shop_app")["ID"], task["ID"])
        self.shoal("kill", task["Status"]["ContainerStatus"]["ContainerID"], host="h3")
        task = self.new_task("shop_app", task)
        self.new_shoal("service", "update", "-d", "--reserve-memory", "8m", "shop_app")
        task = self.new_task("shop_app", task)
        self.deploy_shop("b")
        task = self.new_task("shop_app", task)
        self.assertEqual(self.inside(task, "echo $WORD$DOCKER_RESOURCE_GPU", "h3"), "b\n")
        [remedy] = wait_until(self.remedies, "the warning stays")

        # This is the warning's remedy.
        self.restart_with("h3", {"node-generic-resources": ["gpu=GPU-a"]}, SHOAL_BIN_DIR=str(BIN))
        self.assertIn("`shoal service update --generic-resource-add gpu=1 shop_app`", remedy)
        self.new_shoal("service", "update", "--generic-resource-add", "gpu=1", "shop_app")
        task = self.new_task("shop_app", task)
        self.assertEqual(self.inside(task, "echo $DOCKER_RESOURCE_GPU", "h3"), "GPU-a\n")
        wait_until(lambda: not self.remedies(), "the warning ends")
        self.deploy_shop("b")
        self.assertEqual(self.new_task("shop_app")["ID"], task["ID"])


if __name__ == "__main__":
    main()
