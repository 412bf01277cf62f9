#!/usr/bin/python3 -B
"""The scripts wait for each lock of apt and dpkg. Nothing is installed on the host."""
import hashlib
import os
import shutil
import tempfile
import textwrap
import unittest
from pathlib import Path

from built import ROOT, attempt
from private_apt import LOCKS, PrivateApt

WAIT = ROOT / "deploy/wait-for-apt"


class Locks(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.unpacked = self.scratch / "unpacked"
        self.apt = PrivateApt(self.scratch / "apt", f"touch {self.unpacked}")
        self.environment = {**os.environ, **self.apt.environment, "TMPDIR": str(self.scratch)}

    def assert_waits_and_installs(self, *command):
        for lock in LOCKS:
            code, output = self.apt.run_while_locked(lock, command, env=self.environment)
            self.assertEqual(code, 0, output)
            self.assertRegex(output, f"waiting up to .*/{lock}.* process {os.getpid()}")
            self.unpacked.unlink()

    @unittest.skipIf(os.geteuid(), "install-packages needs root")
    def test_install_packages(self):
        for name in ("install-packages", "wait-for-apt"):
            shutil.copy(ROOT / "deploy" / name, self.scratch)
        (self.scratch / "packages").write_text("library run\n")
        self.assert_waits_and_installs(self.scratch / "install-packages", "run")

    def test_cloud_init(self):
        deb = self.apt.build(self.scratch / "shoal.deb", "shoal", 1, "library")
        text = (ROOT / "deploy/cloud-init.yaml").read_text().partition("\nruncmd:\n  - |\n")[2]
        self.assert_waits_and_installs("sh", "-c", textwrap.dedent(text).replace(
            "URL", f"copy:{deb}").replace("CHECKSUM", hashlib.sha256(deb.read_bytes()).hexdigest()))

    def test_the_wait_has_a_deadline(self):
        with self.apt.locked("lists/lock"):
            done = attempt(WAIT, "apt-get", "update",
                           env={**self.environment, "SHOAL_APT_WAIT_SECONDS": "1"})
        self.assertEqual(done.returncode, 75, done.stdout)
        self.assertIn("gave up after 1 s on the lock", done.stdout)

    def test_another_error_is_not_retried(self):
        done = attempt(WAIT, "apt-get", "install", "nothing", env=self.environment)
        self.assertEqual(done.returncode, 100)
        self.assertIn("Unable to locate package nothing", done.stdout)
        self.assertNotIn("waiting", done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
