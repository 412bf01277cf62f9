#!/usr/bin/env python3
"""A cluster of 0.5.0 with autolock upgrades node by node, and keeps its key and its backups."""
from releases import BIN, RELEASES
from lab import ClusterTest, main, wait_until
from locked_files_test import KEY, LockedFiles
from upgrade_test import ReleasedLab

INCOMPLETE = "autolock-incomplete"


class AutolockUpgrade(LockedFiles, ReleasedLab, ClusterTest):
    RELEASE = RELEASES[4]
    HOSTS = 4
    MANAGERS = 3

    def upgrade(self, host):
        key_line = (self.state(host) / "node.key").read_bytes().splitlines()[2]
        self.replace_daemon(host, BIN)
        self.assertIn("shoal unlock", self.warning(host, INCOMPLETE))
        self.assertTrue(self.files_with(host, key_line))
        self.unlock(host, self.key)
        self.assertEqual(self.files_with(host, key_line), [])
        self.assertEqual(self.role(self.certificate(host)), "worker")
        self.wait_for_quorum(host)

    def wait_for_quorum(self, host):
        wait_until(lambda: self.lab.shoal(host, "--timeout", "3", "unlock-key", "-q",
                                          check=False).stdout.strip() == self.key,
                   f"{host} is part of a quorum", deadline=60)

    def test_the_key_and_the_backup_keep_working(self):
        self.key = KEY.search(self.lab.shoal("h1", "update", "--autolock=true").stdout).group()
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "kept")
        backup = self.keep_identity("h1") / "backup"
        self.lab.shoal("h1", "backup", backup)

        self.upgrade("h3")
        self.assertIn("h1", self.warning("h3", INCOMPLETE))
        # The release's leader rotates the CA while the upgraded manager is locked.
        self.replace_daemon("h3", BIN)
        self.lab.shoal("h1", "ca", "--rotate")
        self.lab.shoal("h1", "backup", f"{backup}.rotated")
        self.unlock("h3", self.key)
        self.wait_for_quorum("h3")

        for host in ("h1", "h2"):
            self.upgrade(host)
        self.wait_until_well()
        for host in ("h1", "h2", "h3"):
            self.replace_daemon(host, BIN)
            self.assertNotIn(INCOMPLETE, self.warnings(host))
            self.unlock(host, self.key)
            self.wait_to_manage(host)

        for host in ("h2", "h3"):
            self.lab("kill", host)
        for file in (backup, f"{backup}.rotated"):
            self.lab.shoal("h1", "leave", "--force")
            self.lab.on("h1", "sh", "-c", f"echo '{self.key}' | shoal restore {file} "
                                          f"--advertise-addr {self.port('h1')}")
            self.assertEqual(self.role(self.certificate("h1")), "worker")
            self.lab.shoal("h1", "network", "inspect", "kept")
        # The worker still runs the release.
        wait_until(lambda: self.statuses()["h4"] == "Ready", "h4 is back", deadline=60)


if __name__ == "__main__":
    main()
