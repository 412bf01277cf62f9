#!/usr/bin/env python3
"""This build keeps the interfaces (surface.py) and the configuration keys of every release."""
import subprocess
import unittest

import surface
from releases import BIN, RELEASES, SOURCE

# A program that looks for one of these codes keeps working, because the fault no longer exists.
RETIRED_CODES = {"nat-needs-upgrade"}


class Surface(unittest.TestCase):
    maxDiff = None

    def test_the_interfaces_are_kept(self):
        current = surface.describe(BIN, SOURCE)
        for code in RETIRED_CODES:
            self.assertIn(f"`{code}` is no longer raised", (SOURCE / "CHANGELOG.md").read_text())
        current["health codes"] = {*current["health codes"], *RETIRED_CODES}
        for release in RELEASES:
            with self.subTest(release=str(release)):
                released = surface.parse((release.data / "surface.txt").read_text())
                self.assertIn("shoal service create", released)
                self.assertEqual(surface.breaks(released, current), [])

    def test_configuration_keys_are_accepted(self):
        files = [file for release in RELEASES for file in (release.data / "config").iterdir()]
        self.assertTrue(files)
        for file in files:
            with self.subTest(file=file):
                done = subprocess.run([BIN / "shoald", "--check-config", "--config-file", file],
                                      capture_output=True, text=True, timeout=60)
                self.assertEqual(done.returncode, 0, done.stderr)
                # The daemon prints a note for each key that it accepts but ignores.
                if not file.name.startswith("ignored"):
                    self.assertEqual(len((done.stdout + done.stderr).splitlines()), 1, done.stdout)


class Comparison(unittest.TestCase):
    RELEASED = "shoal run: $1= !$1 --pull={always,never} --env=... --rm\nmessage M: id=1:string"

    def breaks(self, old, new):
        self.assertIn(old, self.RELEASED)
        return surface.breaks(surface.parse(self.RELEASED),
                              surface.parse(self.RELEASED.replace(old, new)))

    def test_additions_are_allowed(self):
        for old, new in (("--rm", "--rm --init"), ("never", "never,missing"), (" !$1", ""),
                         ("{always,never}", ""), ("$1= ", "$1=... "),
                         ("string", "string name=2:string")):
            self.assertEqual(self.breaks(old, new), [], new)

    def test_a_flag_with_choices_takes_a_value(self):
        self.assertTrue(surface.covers("--driver=", "--driver{local}"))
        self.assertFalse(surface.covers("--driver", "--driver{local}"))

    def test_removals_and_changes_are_found(self):
        for old, new in (("shoal run", "shoal go"), (" --rm", ""), ("--rm", "--rm="),
                         ("--rm", "--rm !--rm"), (",never", ""), ("--env=...", "--env="),
                         ("id=1", "key=1"), ("id=1", "id=2"), ("string", "bytes"),
                         ("string", "string[]"), ("string", "string@kind")):
            self.assertEqual(len(self.breaks(old, new)), 1, f"{old} -> {new}")


if __name__ == "__main__":
    unittest.main()
