#!/usr/bin/env python3
"""The node of a slot's data, which 0.3.0 knew only from its tasks, becomes replicated state.
A restored cluster does not take the silence of a 0.5.0 node for its report."""
from releases import BIN, RELEASES
from lab import main, wait_until
from slots import SlotsTest
from upgrade_test import ReleasedLab


class SlotsUpgrade(ReleasedLab, SlotsTest):
    """h1 is the manager, and the data is on the worker h2."""
    RELEASE = RELEASES[2]

    def refusal(self):
        errors = self.prune().stderr
        self.assertEqual(self.volumes("h2"), ["data"])
        return errors

    def test_an_idle_slot_keeps_its_volume_and_its_node(self):
        self.database("--label", "shoal.stable=true", linger=0)
        self.idle_database()
        self.replace_daemon("h2", BIN)
        self.assertEqual(self.prune("-f").returncode, 0)
        self.assertIn("the leader runs an older shoald",
                      self.lab.on("h2", BIN / "shoal", "volume", "prune", "-f").stderr)
        self.assertEqual(self.volumes("h2"), ["data"])
        self.upgrade_manager("h1")
        wait_until(lambda: 'service "db" needs it' in self.refusal(), "h2 reaches the leader")
        self.availability("h2", "drain")
        self.shoal("service", "rm", "db")
        self.upgrade_manager("h1")
        self.idle_database()
        self.shoal("service", "scale", "-d", "db=1")
        self.warning("slot-waiting")
        self.availability("h2", "active")
        wait_until(lambda: self.lab.shoal("h2", "ps", "-q").stdout, "db runs on h2")


class RestoreBesideAnOlderNode(ReleasedLab, SlotsTest):
    RELEASE = RELEASES[4]

    def test_a_stable_slot_waits_until_the_node_is_upgraded(self):
        self.database("--label", "shoal.stable=true", linger=0)
        self.shoal("backup", self.files / "backup")
        self.shoal("service", "update", "--force", "db")
        former = self.shoal("node", "inspect", "-f", "{{.ID}}", "self").strip()
        self.upgrade_manager("h1")
        self.shoal("leave", "--force")
        self.shoal("restore", self.files / "backup", "--advertise-addr",
                   self.lab.env("h1")["ADDRESS"])
        self.shoal("node", "rm", "--force", former)
        stopped = "h2-opens h2-closes h2-opens h2-closes"
        self.wait_for_journal(stopped)
        wait_until(lambda: "may still run" in self.shoal("service", "ps", "--no-trunc", "db"),
                   "h2 has prepared the next task")
        self.assertIn("node h2 (older shoald)", self.lab.shoal("h1", "status", check=False).stdout)
        self.assertEqual(self.journal(), stopped)
        self.replace_daemon("h2", BIN)
        self.wait_for_journal(stopped + " h2-opens")


if __name__ == "__main__":
    main()
