#!/usr/bin/env python3
"""A drain can be waited for during an upgrade, and a rebalance needs only upgraded managers."""
import json

from releases import BIN, for_releases
from containers import ContainerdTest, root_file_system
from lab import main, wait_until
from upgrade_test import ReleasedLab


@for_releases(until=(0, 2, 0))
class RebalanceUpgrade(ReleasedLab, ContainerdTest):
    """h1 is the first leader, and the worker h4 stays old."""
    HOSTS = 4
    MANAGERS = 3

    def new_shoal(self, *arguments, check=True):
        return self.lab.on("h2", BIN / "shoal", *arguments, check=check)

    def expect_refusal(self, text):
        wait_until(lambda: text in self.new_shoal("service", "rebalance", check=False).stderr, text)

    def nodes(self):
        """The daemon of 0.1.0 has no filters."""
        rows = self.new_shoal("service", "ps", "web", "--format", "{{.DesiredState}} {{.Node}}")
        return sorted(row.split()[1] for row in rows.stdout.splitlines()
                      if row.startswith("Running "))

    def test_a_task_returns_to_an_old_worker(self):
        root_file_system(self.files / "root.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "service", "create", "-q", "--name", "web", "--stop-signal", "KILL",
                       "--replicas", 4, "--update-monitor", "1s", "box", "sleep", "1000")
        self.assertEqual(self.nodes(), self.hosts)
        drained = self.new_shoal("node", "drain", "--wait", "h4")
        self.assertIn("runs an older shoald", drained.stderr)
        self.assertNotIn("h4", self.nodes())
        self.new_shoal("node", "activate", "h4")
        self.expect_refusal("is older than this command")
        self.upgrade_manager("h2")
        self.expect_refusal("the leader runs an older shoald")
        for host in ("h3", "h1"):
            self.upgrade_manager(host)
        plan = wait_until(lambda: self.new_shoal("service", "rebalance", "--json"), "a rebalance")
        self.assertEqual([move["To"] for move in json.loads(plan.stdout)["Moves"]], ["h4"])
        self.assertEqual(self.nodes(), self.hosts)


if __name__ == "__main__":
    main()
