#!/usr/bin/env python3
"""The example deploy/etcd/run, on both tools. It must also be able to fail."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from outer import SLOW_SECONDS, SOURCE
from lab import main, slow
from machines import lacking


class Example:
    def run_example(self, *options):
        """Returns its exit code and its output."""
        self.logs = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with subprocess.Popen([SOURCE / "deploy/etcd/run", self.TOOL, *options], text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT,
                              env={**os.environ, "LOG_DIR": str(self.logs)}) as example:
            try:
                printed, _ = example.communicate(timeout=SLOW_SECONDS)
            finally:
                example.terminate()
        self.assertFalse(Path(f"/var/lib/shoal-{self.TOOL}/t{example.pid}").exists(), printed)
        return example.returncode, printed

    def test_no_acknowledged_write_is_lost(self):
        code, printed = self.run_example()
        self.assertEqual(code, 0, printed)
        self.assertRegex(printed, r"PASS: etcd has all \d\d+ acknowledged writes")

    @slow
    def test_data_on_a_tmpfs_is_lost_with_the_power(self):
        code, printed = self.run_example("--tmpfs")
        self.assertEqual(code, 1, printed)
        self.assertRegex(printed, r"(?s)power all on.*FAIL: etcd on h1 lost \d+ acknowledged")
        self.assertIn("etcd-h1:2380", (self.logs / "h2/containers/etcd-h2.log").read_text())


class OnTheLab(Example, unittest.TestCase):
    TOOL = "lab"


@unittest.skipIf(lacking(), f"needs {lacking()}")
class OnMachines(Example, unittest.TestCase):
    TOOL = "vm"


if __name__ == "__main__":
    main()
