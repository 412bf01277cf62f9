#!/usr/bin/env python3
"""The node of a slot's data, which 0.3.0 knew only from its tasks, becomes replicated state."""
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


if __name__ == "__main__":
    main()
