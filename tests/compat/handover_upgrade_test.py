#!/usr/bin/env python3
"""An upgraded manager replaces tasks on a worker that does not know the desired state ready."""
from releases import RELEASES
from lab import main, wait_until
from slots import SlotsTest
from upgrade_test import ReleasedLab

RESTART = " h2-closes h2-opens"


class HandoverUpgrade(ReleasedLab, SlotsTest):
    """h1 is the manager, and the task runs on the worker h2."""
    RELEASE = RELEASES[1]

    def update_status(self):
        return self.lab.json("h1", "service", "inspect", "db")[0]["UpdateStatus"]

    def test_an_old_worker_never_runs_two_tasks_of_a_slot(self):
        self.database("--replicas-max-per-node", "1", "--constraint", "node.hostname==h2")
        self.upgrade_manager("h1")
        self.shoal("service", "update", "-q", "--force", "db")
        self.wait_for_journal("h2-opens" + RESTART)
        self.shoal("service", "update", "-d", "--force", "--update-order", "start-first", "db")
        self.wait_for_journal("h2-opens" + RESTART * 2)
        wait_until(lambda: self.update_status()["State"] == "completed", "the update completes")
        self.assertIn("fell back to stop-first", self.update_status()["Message"])


if __name__ == "__main__":
    main()
