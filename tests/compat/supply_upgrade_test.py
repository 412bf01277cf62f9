#!/usr/bin/env python3
"""Images from managers while a cluster of 0.3.0 is upgraded."""
from releases import BIN, for_releases
from lab import main, wait_until
from supply import REPOSITORY, SupplyTest
from upgrade_test import ReleasedLab


@for_releases(since=(0, 3, 0), until=(0, 3, 0))
class SupplyUpgrade(ReleasedLab, SupplyTest):
    """h1 is the manager, and h3 is never upgraded."""
    HOSTS = 3

    def current(self, *words):
        return self.lab.on("h1", BIN / "shoal", *words, check=False)

    def test_each_older_daemon_is_named(self):
        image = self.load("app", "one")
        self.replace_daemon("h2", BIN)
        self.create("app", REPOSITORY + "app", on="h2")
        self.expect_error("app", "manager h1: it runs an older shoald")
        self.upgrade_manager("h1")
        self.expect_release("app", "one", "h2")

        updated = self.current("service", "update", "-d", "--image", image, "app")
        self.assertIn("node h3 runs an older shoald, which neither supplies", updated.stderr)
        spare = self.load("spare", "spare", host="h2")
        wait_until(lambda: "node h3: the node runs an older shoald" in self.current(
            "image", "prune", "-af", "--cluster").stderr, "the prune names h3")
        self.assertNotIn(spare, self.image_ids("h2"))


if __name__ == "__main__":
    main()
