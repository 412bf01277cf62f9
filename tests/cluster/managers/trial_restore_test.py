#!/usr/bin/env python3
"""A backup is tested on a spare host beside the live cluster."""
from pathlib import Path

import search_path  # noqa: F401
from advice import follow, remedy, warnings
from lab import ClusterTest, main, slow, wait_until

CONFLICT = 5
MEETING_SECONDS = 60


class TrialRestore(ClusterTest):
    """h1 manages the live cluster, h2 is its worker, and h3 is the spare host."""
    HOSTS = 3
    JOIN = False

    def setUp(self):
        address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", address)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--token", token, address)
        self.backup = Path(self.lab.env("h1")["STATE_DIR"]).parent / f"{self.id()}.bak"
        self.lab.shoal("h1", "backup", self.backup)
        for host in self.hosts:
            self.addCleanup(self.lab.shoal, host, "leave", "--force", check=False)
        self.addCleanup(self.lab, "heal")

    def restore(self):
        return self.lab.shoal("h3", "restore", self.backup, "--advertise-addr",
                              self.lab.env("h3")["ADDRESS"], check=False)

    def create(self, host, name):
        return self.lab.shoal(host, "network", "create", "-d", "overlay", name, check=False)

    def warns(self, host):
        return "cluster-split" in warnings(self.lab, host)

    def meet(self):
        self.lab("cut", "h3")
        self.assertEqual(self.restore().returncode, 0)
        self.lab("heal")
        wait_until(lambda: self.warns("h3") and self.warns("h1"), "both sides warn",
                   deadline=MEETING_SECONDS)

    def sentence(self, host, words):
        advice = remedy(self.lab, host, "cluster-split")
        return next(part for part in advice.split(". ") if words in part)

    def nodes(self, manager):
        return self.lab.shoal(manager, "node", "ls", "--format",
                              "{{.Hostname}} {{.Status}} {{.Role}}").stdout.splitlines()

    def assert_live(self, network):
        self.assertEqual(self.create("h1", network).returncode, 0)
        self.assertEqual(self.nodes("h1"), ["h1 Ready manager", "h2 Ready worker"])

    def test_the_live_cluster_goes_on(self):
        refused = self.restore()
        self.assertEqual(refused.returncode, CONFLICT, refused.stderr)
        self.assertIn("still has a leader", refused.stderr)
        self.meet()
        self.assert_live("during")
        self.assertIn("cluster is split", self.create("h3", "refused").stderr)
        self.assertIn("has answered", self.lab.shoal("h3", "raft", "forget", check=False).stderr)
        follow(self.lab, "h3", self.sentence("h3", "was a trial"))
        wait_until(lambda: not self.warns("h1"), "the warning ends")
        self.assert_live("afterwards")

    @slow
    def test_the_split_lasts_without_a_path_until_it_is_forgotten(self):
        self.meet()
        self.lab("cut", "h3")
        for host in ("h1", "h3"):
            self.lab("restart", host)
            follow(self.lab, host, self.sentence(host, "no longer exists"))
            self.assertFalse(self.warns(host))
            self.assertEqual(self.create(host, "alone").returncode, 0)

    @slow
    def test_the_live_cluster_is_replaced_once_its_manager_is_stopped(self):
        self.assertEqual(self.restore().returncode, CONFLICT)
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        self.assertEqual(self.restore().returncode, 0)
        wait_until(lambda: "h2 Ready worker" in self.nodes("h3"), "h2 has moved",
                   deadline=MEETING_SECONDS)


if __name__ == "__main__":
    main()
