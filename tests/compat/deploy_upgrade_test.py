#!/usr/bin/env python3
"""A Compose project that an earlier release has deployed, while the managers are upgraded."""
import json

from releases import BIN, for_releases
from lab import main, wait_until
from projects import DEPLOY_SECONDS, ProjectTest, server
from upgrade_test import ReleasedLab

SERVICES = {"rows": server("rows:/data"), "files": server("files:/data"), "cache": server(":/data"),
            "bound": server("/srv/shop/data:/data"),
            "placed": server("/srv/placed:/data", constraint="node.hostname==h2")}
# Later releases translate this service differently. Its check passes only after 31 seconds.
SERVICES["checked"] = {**server("checked:/data"), "deploy": {}, "networks": {"default": None},
                       "extra_hosts": ["host=host-gateway"], "environment": {"UNSET": None},
                       "healthcheck": {"test": ["CMD", "true"], "interval": "31s"}}
NAMES = [f"shop_{key}" for key in SERVICES]


@for_releases(since=(0, 4, 0), until=(0, 4, 0))
class DeployUpgrade(ReleasedLab, ProjectTest):
    HOSTS = 2

    def lead(self, host, other_programs):
        """Restarts the other manager until `host` wins an election."""
        other, = set(self.hosts) - {host}

        def leader():
            rows = self.lab.shoal(host, "node", "ls", "--format",
                                  "{{.Hostname}}={{.Status}},{{.ManagerStatus}}")
            return not rows.stderr and rows.stdout.count("=Ready") == 2 and rows.stdout
        wait_until(lambda: f"{host}=Ready,Leader" in wait_until(leader, "a leader") or
                   self.replace_daemon(other, other_programs), f"{host} leads", deadline=300)

    def expect_no_change(self, host):
        before = [self.containers(name) for name in NAMES]
        output = self.deploy("shop", host=host, **SERVICES)
        self.assertEqual(output.count("keep     service"), len(NAMES), output)
        self.assertEqual([self.containers(name) for name in NAMES], before)

    def expect_same_servers_after_a_crash(self):
        for name in NAMES:
            self.crash(name)
            self.assertEqual(self.inside(name, "hostname"), self.inside(name, "cat /data/rows"))

    def expect_new_rules_with_the_next_change(self):
        def start_period():
            service, = json.loads(self.shoal("service", "inspect", "shop_checked"))
            return service["Spec"]["TaskTemplate"]["ContainerSpec"]["Healthcheck"]["StartPeriod"]
        self.assertEqual(start_period(), 0)
        changed = {**SERVICES, "checked": {**SERVICES["checked"], "working_dir": "/data"}}
        for kept in (len(NAMES) - 1, len(NAMES)):
            output = self.deploy("shop", **changed)
            self.assertEqual(output.count("keep     service"), kept, output)
        self.assertEqual(start_period(), 31 * 10**9)

    def test_the_project_keeps_its_tasks_its_data_and_its_hostnames(self):
        self.deploy("shop", **SERVICES)
        for name in NAMES:
            self.inside(name, "hostname >/data/rows")
        first = [self.containers(name) for name in NAMES]
        self.program = BIN / "shoal"
        self.upgrade_manager("h1")
        for leader, other_programs in (("h2", BIN), ("h1", self.released)):
            self.lead(leader, other_programs)
            self.expect_no_change("h1")
        self.assertEqual([self.containers(name) for name in NAMES], first)
        self.expect_same_servers_after_a_crash()

        # The older manager rewrites the records, and must preserve what it does not know.
        self.lead("h2", BIN)
        for name in NAMES:
            self.crash(name)
            self.inside(name, "cat /data/rows")
        self.upgrade_manager("h2")
        self.lead("h2", BIN)
        self.expect_no_change("h2")
        self.expect_same_servers_after_a_crash()
        self.expect_new_rules_with_the_next_change()


@for_releases(since=(0, 5, 0), until=(0, 5, 0))
class FirstRelease(ReleasedLab, ProjectTest):
    HOSTS = 2

    def test_what_runs_becomes_the_first_release(self):
        def expect_no_change(output):
            self.assertEqual(output.count("keep     service"), len(NAMES), output)
            self.assertEqual([self.containers(name) for name in NAMES], first)
        self.deploy("shop", **SERVICES)
        self.inside("shop_rows", "echo row >/data/rows")
        first = [self.containers(name) for name in NAMES]
        self.program = BIN / "shoal"
        for host in self.hosts:
            self.upgrade_manager(host)
            expect_no_change(self.deploy("shop", **SERVICES))
        history = ("project", "history", "-p", "shop", "--format", "{{.Release}} {{.Outcome}}")
        self.assertEqual(self.lab.on("h1", self.program, *history).stdout, "1 adopted\n")

        changed = {**SERVICES, "rows": {**SERVICES["rows"], "environment": {"NEW": "1"}}}
        for command in (("project", "rollback", "-p", "shop"),
                        ("service", "rollback", "shop_rows")):
            self.deploy("shop", **changed)
            self.lab.on("h1", self.program, *command, timeout=DEPLOY_SECONDS)
            self.assertEqual(self.inside("shop_rows", "echo $NEW; cat /data/rows"), "row")
            self.assertEqual([self.containers(name) for name in NAMES[1:]], first[1:])


if __name__ == "__main__":
    main()
